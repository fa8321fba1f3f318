mod akasa;

use akasa::{each_message, Answer, Message, Verdict};
use std::cell::RefCell;

/// The rule. Called once for each message. Renames a key in JSON objects and rejects all other payloads.
fn on_message(message: &Message) -> Verdict {
    if message.retain && message.payload.is_empty() {
        return Verdict::Pass; // Clears a retained message.
    }
    if !message.payload.starts_with(b"{") {
        return Verdict::Refuse(0x99); // Payload format invalid
    }
    let payload = replace(message.payload, b"\"temp\"", b"\"celsius\"");
    Verdict::Change { topic: None, payload: Some(payload) }
}

/// Replaces every occurrence of `old`. Uses much less fuel than `str::from_utf8` and `str::replace`.
fn replace(bytes: &[u8], old: &[u8], new: &[u8]) -> Vec<u8> {
    let mut result = Vec::with_capacity(bytes.len() + bytes.len() / 2);
    let mut rest = bytes;
    while let Some(at) = rest.windows(old.len()).position(|window| window == old) {
        result.extend_from_slice(&rest[..at]);
        result.extend_from_slice(new);
        rest = &rest[at + old.len()..];
    }
    result.extend_from_slice(rest);
    result
}

thread_local!(static ANSWER: RefCell<Answer> = RefCell::default());

#[no_mangle]
extern "C" fn akasa_1_run(at: *const u8, _bytes: usize) -> i64 {
    ANSWER.with(|answer| unsafe { each_message(&mut answer.borrow_mut(), at, on_message) })
}
