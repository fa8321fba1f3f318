// The encoding of keys and values in every part of the engine: log records, recent changes, runs and pages.
//
//     entry    key length (3), value length (4), key, value
//
// A value length of 0xffffffff marks the deletion of the key.
import { copyBytes } from "../../../foundation/base/mod.ts";
import { checksumBytes, ValueCopier } from "../events/value-checksum.ts";

/** Bytes of an entry before its key. */
export const entryHead = 7;

const initialBytes = 4096;

/** Returns the end of the key of the entry at `at`, which is also the start of its value. */
export function keyEnd(bytes: Uint8Array, at: number): number {
  return (
    at + entryHead + (((bytes[at] as number) << 16) | ((bytes[at + 1] as number) << 8) | (bytes[at + 2] as number))
  );
}

/** Returns the length of the value of the entry at `at`; -1 for a deletion. */
export function valueLength(bytes: Uint8Array, at: number): number {
  const high = ((bytes[at + 3] as number) << 24) | ((bytes[at + 4] as number) << 16);
  return high | ((bytes[at + 5] as number) << 8) | (bytes[at + 6] as number);
}

/** Returns the end of the entry at `at`. */
export function entryEnd(bytes: Uint8Array, at: number): number {
  return keyEnd(bytes, at) + Math.max(0, valueLength(bytes, at));
}

/** Returns a view of the key of the entry at `at`. */
export function keyAt(bytes: Buffer, at: number): Buffer {
  return bytes.subarray(at + entryHead, keyEnd(bytes, at));
}

/** Returns a view of the value of the entry at `at`. */
export function valueAt(bytes: Buffer, at: number): Buffer {
  return bytes.subarray(keyEnd(bytes, at), entryEnd(bytes, at));
}

/** Compares the keys of two entries. */
export function compareEntries(one: Uint8Array, oneAt: number, other: Uint8Array, otherAt: number): number {
  const oneEnd = keyEnd(one, oneAt);
  const otherEnd = keyEnd(other, otherAt);
  let left = oneAt + entryHead;
  let right = otherAt + entryHead;
  for (; left < oneEnd && right < otherEnd; left++, right++) {
    if (one[left] !== other[right]) return (one[left] as number) - (other[right] as number);
  }
  return oneEnd - left - (otherEnd - right);
}

/** Compares the key of the entry at `at` with a key. */
export function compareKey(bytes: Uint8Array, at: number, key: Uint8Array): number {
  const end = keyEnd(bytes, at);
  let left = at + entryHead;
  let right = 0;
  for (; left < end && right < key.length; left++, right++) {
    if (bytes[left] !== key[right]) return (bytes[left] as number) - (key[right] as number);
  }
  return end - left - (key.length - right);
}

/** Returns the smallest key that is larger than `key`. */
export function keyAfter(key: Uint8Array): Buffer {
  const after = Buffer.alloc(key.length + 1);
  after.set(key);
  return after;
}

/** Returns a copy that has its own memory. Posting a view to a thread would copy all of its underlying buffer. */
export function ownCopy(bytes: Uint8Array): Buffer<ArrayBuffer> {
  const copy = Buffer.alloc(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Returns a buffer that shares the memory of bytes from SQLite or from another thread. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** A growing list of entries. Its memory is never pooled, so it can be transferred to another thread. */
export class EntryList {
  count = 0;
  /** Bytes used. */
  length = 0;
  #bytes: Buffer<ArrayBuffer>;
  #copier: ValueCopier | null = null;
  readonly #onOutgrown: ((bytes: Buffer) => void) | undefined;

  /** @param onOutgrown receives each buffer that a larger buffer has replaced */
  constructor(capacity: number = initialBytes, onOutgrown?: (bytes: Buffer) => void) {
    this.#onOutgrown = onOutgrown;
    this.#bytes = Buffer.allocUnsafeSlow(capacity);
  }

  /** A view of the entries, valid until the next change. */
  get bytes(): Buffer<ArrayBuffer> {
    return this.#bytes.subarray(0, this.length);
  }

  /** Adds a key with the value `source[from..to)`. */
  put(key: Buffer, source: Buffer, from = 0, to: number = source.length): this {
    const at = this.#addKey(key, to - from);
    this.length = copyBytes(this.#bytes, at, source, from, to);
    return this;
  }

  /** Like {@link put}, but adds the value's checksum. */
  putWithChecksum(key: Buffer, source: Buffer, from = 0, to: number = source.length): this {
    const at = this.#addKey(key, to - from + checksumBytes);
    (this.#copier ??= new ValueCopier()).between(source, this.#bytes).seal(key, from, to, at);
    this.length = at + to - from + checksumBytes;
    return this;
  }

  delete(key: Buffer): this {
    this.length = this.#addKey(key, -1);
    return this;
  }

  /** Adds `count` encoded entries from `source[from..to)`. */
  copy(source: Buffer, from: number, to: number, count = 1): void {
    this.#reserve(to - from);
    this.length = copyBytes(this.#bytes, this.length, source, from, to);
    this.count += count;
  }

  /** Adds the key of the encoded entry at `at`, with an empty value. */
  copyKey(source: Buffer, at: number): void {
    const start = this.length;
    this.copy(source, at, keyEnd(source, at));
    this.#bytes.writeInt32BE(0, start + 3);
  }

  /** Removes all entries. @param keptBytesMax a larger buffer is replaced, as is a detached one */
  clear(keptBytesMax: number = Infinity): void {
    this.count = 0;
    this.length = 0;
    this.#copier?.release();
    if (this.#bytes.length > keptBytesMax || this.#bytes.length === 0)
      this.#bytes = Buffer.allocUnsafeSlow(initialBytes);
  }

  #addKey(key: Buffer, length: number): number {
    this.#reserve(entryHead + key.length + Math.max(0, length));
    const bytes = this.#bytes;
    const at = this.length;
    bytes[at] = key.length >> 16;
    bytes[at + 1] = key.length >> 8;
    bytes[at + 2] = key.length;
    bytes[at + 3] = length >> 24;
    bytes[at + 4] = length >> 16;
    bytes[at + 5] = length >> 8;
    bytes[at + 6] = length;
    this.count++;
    return copyBytes(bytes, at + entryHead, key, 0, key.length);
  }

  #reserve(more: number): void {
    if (this.length + more <= this.#bytes.length) return;
    const grown = Buffer.allocUnsafeSlow(Math.max(this.length + more, this.#bytes.length * 2));
    this.#bytes.copy(grown, 0, 0, this.length);
    this.#onOutgrown?.(this.#bytes);
    this.#bytes = grown;
  }
}

/** Encodes keys as entries without values. */
export function encodeKeys(keys: readonly Buffer[]): Buffer<ArrayBuffer> {
  const list = new EntryList(keys.reduce((sum, { length }) => sum + entryHead + length, 0));
  for (const key of keys) list.delete(key);
  return list.bytes;
}

/** Returns views of the values of encoded entries; null for a deletion. */
export function decodeValues(bytes: Buffer): (Buffer | null)[] {
  const values: (Buffer | null)[] = [];
  for (let at = 0; at < bytes.length; at = entryEnd(bytes, at)) {
    values.push(valueLength(bytes, at) < 0 ? null : valueAt(bytes, at));
  }
  return values;
}
