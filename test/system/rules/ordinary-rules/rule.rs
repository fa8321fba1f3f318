//! Five rules in Rust, written without regard for fuel. The first topic level selects the rule.
mod akasa;

use akasa::{each_message, Answer, Message, Verdict};
use serde_json::{json, Value};
use std::{cell::RefCell, collections::HashMap};

thread_local! {
    static STATUSES: RefCell<HashMap<String, String>> = RefCell::default();
    static WINDOWS: RefCell<HashMap<String, Vec<f64>>> = RefCell::default();
    static ANSWER: RefCell<Answer> = RefCell::default();
}

fn with_payload(value: Value) -> Verdict {
    Verdict::Change { topic: None, payload: Some(value.to_string().into_bytes()) }
}

fn on_message(message: &Message) -> Verdict {
    let (rule, device) = message.topic.split_once('/').unwrap();
    let mut reading: Value = serde_json::from_slice(message.payload).unwrap();
    let celsius = reading["celsius"].as_f64().unwrap();
    let status = reading["status"].as_str().unwrap().to_string();
    match rule {
        "label" => with_payload(json!({ "machine": device })),
        "convert" => {
            reading["fahrenheit"] = json!(celsius * 1.8 + 32.0);
            with_payload(reading)
        }
        "changes" => match STATUSES.with_borrow_mut(|all| all.insert(device.into(), status.clone())) {
            Some(before) if before == status => Verdict::Drop,
            _ => Verdict::Pass,
        },
        "average" => WINDOWS.with_borrow_mut(|all| {
            let window = all.entry(device.into()).or_default();
            window.push(celsius);
            if window.len() > 10 {
                window.remove(0);
            }
            with_payload(json!({ "mean": window.iter().sum::<f64>() / window.len() as f64 }))
        }),
        _ => Verdict::Change { topic: Some(format!("status/{}/{device}", status.to_lowercase())), payload: None },
    }
}

#[no_mangle]
extern "C" fn akasa_1_run(at: *const u8, _bytes: usize) -> i64 {
    ANSWER.with_borrow_mut(|answer| unsafe { each_message(answer, at, on_message) })
}
