//! The tasks of bench/processing/modules.ts as a module. hook.ts has the same algorithms. The last topic level selects the task.
#[path = "../../../../templates/rust/src/akasa.rs"]
mod akasa;

use akasa::{each_message, Answer, Message, Verdict};
use serde::{Deserialize, Serialize};
use std::{cell::RefCell, f64::consts::PI};

#[derive(Serialize)]
struct Spectrum {
    bands: Vec<u32>,
}

/// Returns the amplitudes of eight frequency bands of 16-bit samples, with a radix-2 FFT.
fn spectrum(payload: &[u8]) -> Option<Vec<u8>> {
    let size = payload.len() / 2;
    let mut points = vec![(0.0, 0.0); size];
    for (index, sample) in payload.chunks_exact(2).enumerate() {
        let reversed = index.reverse_bits() >> (size.leading_zeros() + 1);
        points[reversed].0 = i16::from_le_bytes([sample[0], sample[1]]) as f64;
    }
    let mut half = 1;
    while half < size {
        let (sin, cos) = (-PI / half as f64).sin_cos();
        for block in points.chunks_exact_mut(2 * half) {
            let (left, right) = block.split_at_mut(half);
            let mut w = (1.0, 0.0);
            for (a, b) in left.iter_mut().zip(right) {
                let t = (b.0 * w.0 - b.1 * w.1, b.0 * w.1 + b.1 * w.0);
                *b = (a.0 - t.0, a.1 - t.1);
                *a = (a.0 + t.0, a.1 + t.1);
                w = (w.0 * cos - w.1 * sin, w.0 * sin + w.1 * cos);
            }
        }
        half *= 2;
    }
    let power = |band: &[(f64, f64)]| band.iter().map(|(re, im)| re * re + im * im).sum::<f64>();
    let bands = points[..size / 2].chunks(size / 16).map(|band| (power(band).sqrt() / size as f64) as u32).collect();
    serde_json::to_vec(&Spectrum { bands }).ok()
}

#[derive(Serialize)]
struct Frame {
    device: u32,
    sequence: u16,
    registers: Vec<i16>,
}

/// Checks the CRC-16 of a frame as Modbus does, and decodes the frame.
fn frame(payload: &[u8]) -> Option<Vec<u8>> {
    let (body, sum) = payload.split_at(payload.len() - 2);
    let mut crc = 0xffffu16;
    for &byte in body {
        crc ^= byte as u16;
        for _ in 0..8 {
            crc = if crc & 1 == 1 { (crc >> 1) ^ 0xa001 } else { crc >> 1 };
        }
    }
    if crc.to_le_bytes() != sum {
        return None;
    }
    let device = u32::from_be_bytes(body[..4].try_into().ok()?);
    let sequence = u16::from_be_bytes([body[4], body[5]]);
    let registers = body[6..].chunks_exact(2).map(|pair| i16::from_be_bytes([pair[0], pair[1]])).collect();
    serde_json::to_vec(&Frame { device, sequence, registers }).ok()
}

#[derive(Deserialize)]
struct Reading {
    machine: String,
    celsius: f64,
    status: String,
    samples: Vec<f64>,
}

#[derive(Serialize)]
struct Summary {
    machine: String,
    fahrenheit: f64,
    ok: bool,
    mean: f64,
}

fn json(payload: &[u8]) -> Option<Vec<u8>> {
    let Reading { machine, celsius, status, samples } = serde_json::from_slice(payload).ok()?;
    let mean = samples.iter().sum::<f64>() / samples.len() as f64;
    serde_json::to_vec(&Summary { machine, fahrenheit: celsius * 1.8 + 32.0, ok: status == "OK", mean }).ok()
}

fn on_message(message: &Message) -> Verdict {
    let payload = match message.topic.rsplit('/').next() {
        Some("spectrum") => spectrum(message.payload),
        Some("frame") => frame(message.payload),
        _ => json(message.payload),
    };
    match payload {
        Some(_) => Verdict::Change { topic: None, payload },
        None => Verdict::Refuse(0x99),
    }
}

thread_local!(static ANSWER: RefCell<Answer> = RefCell::default());

#[no_mangle]
extern "C" fn akasa_1_run(at: *const u8, _bytes: usize) -> i64 {
    ANSWER.with(|answer| unsafe { each_message(&mut answer.borrow_mut(), at, on_message) })
}
