// The tasks of bench/processing/modules.ts as a JavaScript hook. src/lib.rs has the same algorithms.
import type { Hooks } from "../../../src/mqtt/hooks/mod.ts";

/** Returns the amplitudes of eight frequency bands of 16-bit samples, with a radix-2 FFT. */
function spectrum(payload: Buffer): object {
  const size = payload.length / 2;
  const re = new Float64Array(size);
  const im = new Float64Array(size);
  for (let index = 0, reversed = 0; index < size; index++) {
    re[reversed] = payload.readInt16LE(2 * index);
    let bit = size >> 1;
    for (; (reversed & bit) !== 0; bit >>= 1) reversed ^= bit;
    reversed ^= bit;
  }
  for (let half = 1; half < size; half *= 2) {
    const sin = Math.sin(-Math.PI / half);
    const cos = Math.cos(-Math.PI / half);
    for (let block = 0; block < size; block += 2 * half) {
      for (let a = block, wRe = 1, wIm = 0; a < block + half; a++) {
        const b = a + half;
        const tRe = (re[b] as number) * wRe - (im[b] as number) * wIm;
        const tIm = (re[b] as number) * wIm + (im[b] as number) * wRe;
        re[b] = (re[a] as number) - tRe;
        im[b] = (im[a] as number) - tIm;
        re[a] = (re[a] as number) + tRe;
        im[a] = (im[a] as number) + tIm;
        const next = wRe * cos - wIm * sin;
        wIm = wRe * sin + wIm * cos;
        wRe = next;
      }
    }
  }
  const bands: number[] = [];
  for (let start = 0; start < size / 2; start += size / 16) {
    let power = 0;
    for (let at = start; at < start + size / 16; at++) power += (re[at] as number) ** 2 + (im[at] as number) ** 2;
    bands.push(Math.floor(Math.sqrt(power) / size));
  }
  return { bands };
}

/** The CRC-16 of Modbus. */
export function crcOf(bytes: Buffer): number {
  let crc = 0xffff;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc & 1) === 1 ? (crc >> 1) ^ 0xa001 : crc >> 1;
  }
  return crc;
}

function frame(payload: Buffer): object {
  const body = payload.subarray(0, -2);
  if (crcOf(body) !== payload.readUInt16LE(body.length)) throw new Error("wrong checksum");
  const registers: number[] = [];
  for (let at = 6; at < body.length; at += 2) registers.push(body.readInt16BE(at));
  return { device: body.readUInt32BE(0), sequence: body.readUInt16BE(4), registers };
}

interface Reading {
  readonly machine: string;
  readonly celsius: number;
  readonly status: string;
  readonly samples: readonly number[];
}

function json(payload: Buffer): object {
  const { machine, celsius, status, samples } = JSON.parse(payload.toString()) as Reading;
  const mean = samples.reduce((sum, sample) => sum + sample, 0) / samples.length;
  return { machine, fahrenheit: celsius * 1.8 + 32, ok: status === "OK", mean };
}

/** The last topic level selects the task. */
export function transform(topic: string, payload: Buffer): string {
  if (topic.endsWith("/spectrum")) return JSON.stringify(spectrum(payload));
  return JSON.stringify(topic.endsWith("/frame") ? frame(payload) : json(payload));
}

/** Replaces each payload with the result of its task. */
export const hooks: Hooks = {
  beforePublish(message) {
    message.payload = transform(message.topic, message.payload);
  },
};
