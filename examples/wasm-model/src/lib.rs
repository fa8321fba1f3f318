//! Runs an ONNX classifier on each picture, and delivers only the pictures that it reads with certainty.

#[path = "../../../templates/rust/src/akasa.rs"]
mod akasa;

use akasa::{each_message, Answer, Message, Verdict};
use rten::{Model, Value};
use serde_json::json;
use std::cell::RefCell;
use std::error::Error;
use std::sync::OnceLock;

/// A picture has 8 rows of 8 pixels, from 0 (white) to 16 (black).
const PIXELS: usize = 64;
const CERTAINTY_MIN: f32 = 0.9;

static MODEL: OnceLock<Model> = OnceLock::new();

/// Receives the rule's `data` file. After a panic here, the broker keeps the previous model.
#[no_mangle]
unsafe extern "C" fn akasa_1_load(at: *const u8, bytes: usize) {
    let file = std::slice::from_raw_parts(at, bytes).to_vec();
    MODEL.get_or_init(|| Model::load(file).expect("an ONNX model"));
    classify(vec![0.0; PIXELS]).expect("a model with one input of 64 numbers");
}

fn on_message(message: &Message) -> Verdict {
    if message.retain && message.payload.is_empty() {
        return Verdict::Pass; // Clears a retained message.
    }
    let Some(pixels) = pixels_in(message.payload) else {
        return Verdict::Refuse(0x99); // Payload format invalid
    };
    let (digit, certainty) = classify(pixels).expect("a result");
    if certainty.is_nan() || certainty < CERTAINTY_MIN {
        return Verdict::Drop;
    }
    let reading = json!({ "digit": digit, "certainty": (f64::from(certainty) * 100.0).round() / 100.0 });
    Verdict::Change { topic: None, payload: Some(reading.to_string().into_bytes()) }
}

fn pixels_in(payload: &[u8]) -> Option<Vec<f32>> {
    let picture: serde_json::Value = serde_json::from_slice(payload).ok()?;
    let pixels = picture["pixels"].as_array().filter(|pixels| pixels.len() == PIXELS)?;
    pixels.iter().map(|pixel| Some(pixel.as_f64()? as f32)).collect()
}

/// Returns the most likely class and its probability.
fn classify(pixels: Vec<f32>) -> Result<(usize, f32), Box<dyn Error>> {
    let model = MODEL.get().ok_or("the rule has no data file")?;
    let output = model.run_one(Value::from_shape([1, PIXELS], pixels)?.into(), None)?;
    let (_, probabilities) = output.into_shape_vec::<f32, 2>()?;
    let best = probabilities.into_iter().enumerate().max_by(|a, b| a.1.total_cmp(&b.1));
    Ok(best.ok_or("the model has no output")?)
}

thread_local!(static ANSWER: RefCell<Answer> = RefCell::default());

#[no_mangle]
extern "C" fn akasa_1_run(at: *const u8, _bytes: usize) -> i64 {
    ANSWER.with(|answer| unsafe { each_message(&mut answer.borrow_mut(), at, on_message) })
}
