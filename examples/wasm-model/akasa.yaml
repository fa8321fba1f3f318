# Delivers the digit on each picture of a meter, if the model is certain. Build the module first:
#   rustup target add wasm32-unknown-unknown && cargo build --release
# Then try it:
#   mosquitto_sub -t 'meters/#' -v
#   mosquitto_pub -q 1 -t meters/7/picture -l < ../onnx/pictures.ndjson
listeners:
  mqtt:
    addr: 127.0.0.1:1883
hooks:
  - module: akasa:rule
    options:
      name: digits
      filter: meters/+/picture
      wasm: ./target/wasm32-unknown-unknown/release/classifier.wasm
      data: ../onnx/digits.onnx
      thread: true
