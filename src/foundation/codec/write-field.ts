import { assert } from "../base/mod.ts";

const lengthMax = 0xffff;

// A value that is too long for its field is a bug in the caller. The size functions assert this, because they run
// before anything is written.

/** Bytes of a UTF-8 Encoded String with its length. */
export function textSize(text: string): number {
  const length = Buffer.byteLength(text);
  assert(length <= lengthMax, "a string is longer than 65,535 bytes");
  // [MQTT-1.5.4-2]
  assert(!text.includes("\0"), "a string to send contains U+0000");
  return 2 + length;
}

export function writeText(target: Buffer, at: number, text: string): number {
  const length = target.write(text, at + 2);
  writeUint16(target, at, length);
  return at + 2 + length;
}

/** Bytes of Binary Data with its length. */
export function binarySize(data: Uint8Array): number {
  assert(data.length <= lengthMax, "binary data is longer than 65,535 bytes");
  return 2 + data.length;
}

export function writeBinary(target: Buffer, at: number, data: Uint8Array): number {
  target.set(data, writeUint16(target, at, data.length));
  return at + 2 + data.length;
}

export function writeUint16(target: Buffer, at: number, value: number): number {
  target[at] = value >> 8;
  target[at + 1] = value & 0xff;
  return at + 2;
}

/** True if the text is a valid UTF-8 Encoded String (section 1.5.4). */
export function isEncodableText(text: string): boolean {
  return Buffer.byteLength(text) <= lengthMax && !text.includes("\0");
}
