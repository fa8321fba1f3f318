"""Trains an LSTM autoencoder on simulated healthy pumps, and writes the readings of a pump that wears out.

    pip install tensorflow-cpu tf2onnx
    python train.py
"""

import json

import keras
import numpy as np
from keras import layers

LENGTH, MEAN, SCALE = 20, [2, 60], [0.5, 5]
random = np.random.default_rng(1)
keras.utils.set_random_seed(1)


def healthy(count):
    """Vibration in mm/s and temperature in degrees Celsius, which both follow the pump's load."""
    load = np.sin(np.arange(count) / 6 + random.uniform(0, 7))
    return (load[:, None] + random.normal(0, 0.1, (count, 2))) * SCALE + MEAN


windows = (np.array([healthy(LENGTH) for _ in range(1000)]) - MEAN) / SCALE
encoder = [keras.Input((LENGTH, 2), name="readings"), layers.LSTM(8)]
model = keras.Sequential([*encoder, layers.RepeatVector(LENGTH), layers.LSTM(8, return_sequences=True), layers.Dense(2)])
model.compile(keras.optimizers.Adam(0.02), "mse")
model.fit(windows, windows, batch_size=50, epochs=10, verbose=2)
model.save("wear.keras")
model.export("wear.onnx", format="onnx")

readings = healthy(120)
readings[60:, 0] += random.normal(0, 1, 60) * np.linspace(0, 1.2, 60)
with open("readings.ndjson", "w") as file:
    for seq, (vibration, celsius) in enumerate(np.abs(readings).round(2).tolist()):
        print(json.dumps({"seq": seq, "vibration": vibration, "celsius": celsius}, separators=(",", ":")), file=file)
