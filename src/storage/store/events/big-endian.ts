// The methods of `Buffer` validate their arguments in several nested calls, which use up V8's inlining budget in an
// encoder with many fields. The setters are for values and offsets that are in range by construction.

/** Writes the low 32 bits of an integer. */
export function setUint32(bytes: Buffer, at: number, value: number): void {
  bytes[at] = value >>> 24;
  bytes[at + 1] = value >>> 16;
  bytes[at + 2] = value >>> 8;
  bytes[at + 3] = value;
}

/** Writes the low 16 bits of an integer. */
export function setUint16(bytes: Buffer, at: number, value: number): void {
  bytes[at] = value >>> 8;
  bytes[at + 1] = value;
}

/**
 * Reads a session, body or sequence number. `readUIntBE` returns even a small value as a boxed double, which turns
 * every field that receives the value into a double, in all sessions.
 * @throws RangeError if `bytes` is too short
 */
export function numberAt(bytes: Buffer, at: number): number {
  const low = bytes.readInt32BE(at + 2);
  return bytes[at] === 0 && bytes[at + 1] === 0 && low >= 0 ? low : bytes.readUIntBE(at, 6);
}
