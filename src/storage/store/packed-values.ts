import { asBuffer } from "./engine/entries.ts";

/** Length-prefixed (4 bytes) values in one buffer, which can be transferred between threads without a copy. */
export type PackedValues = Uint8Array<ArrayBuffer>;

/** Packs values, each whole or in parts. @param allocate returns a buffer of that size with its own `ArrayBuffer` */
export function packValues(
  values: readonly (Buffer | Buffer[])[],
  allocate: (size: number) => Buffer<ArrayBuffer> = (size) => Buffer.from(new ArrayBuffer(size)),
): PackedValues {
  const packed = allocate(values.flat().reduce((sum, { length }) => sum + length, 4 * values.length));
  let at = 0;
  for (const value of values) {
    const start = (at += 4);
    for (const part of Array.isArray(value) ? value : [value]) at += part.copy(packed, at);
    packed.writeUInt32BE(at - start, start - 4);
  }
  return packed;
}

/** Returns views of the values that {@link packValues} packed. */
export function unpackValues(packed: PackedValues): Buffer[] {
  const bytes = Buffer.from(packed.buffer, packed.byteOffset, packed.byteLength);
  const values: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + 4 + bytes.readUInt32BE(at);
    values.push(bytes.subarray(at + 4, end));
    at = end;
  }
  return values;
}

/** Like `Buffer.concat`, but the result has its own `ArrayBuffer`, which can be transferred. */
export function joinBytes(parts: readonly Uint8Array[]): Buffer<ArrayBuffer> {
  const bytes = Buffer.allocUnsafeSlow(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) at += asBuffer(part).copy(bytes, at);
  return bytes;
}
