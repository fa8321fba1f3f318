import { crc32 } from "node:zlib";
import { AkasaError } from "../../base/mod.ts";
import { crcTable } from "./crc-table.ts";
import { damaged } from "./damaged.ts";
import { eventHead, EventType, numberBytes } from "./event-type.ts";
import { KeySpace } from "./store-keys.ts";
import { eventEnd } from "./stored-event.ts";

/** Set in the first byte of a value that ends with a checksum. Format 1 had no checksums. */
const sealedBit = 0x80;

const checksumBytes = 4;

/** Views are cached for values up to this size. */
const smallBytes = 1024;

/** Maximum size of the reused buffer. */
const keptBytesMax = 1024 * 1024;

/** Appends a checksum of key and value to each value, so that a corrupt byte costs only the value that it is in. */
export class ValueChecksummer {
  readonly #small = Buffer.allocUnsafeSlow(smallBytes);
  /** Views of `#small` by length. Lengths repeat, and creating a view costs as much as the rest of the work. */
  readonly #views: (Buffer | undefined)[] = [];
  #large = this.#small;

  /** Returns `source[from..to)` with its checksum. The result is valid until the next call. */
  seal(key: Buffer, source: Buffer, from = 0, to: number = source.length): Buffer {
    const length = to - from;
    const size = length + checksumBytes;
    const sealed = this.#bufferOf(size);
    source.copy(sealed, 0, from, to);
    const value = size <= smallBytes ? this.#bufferOf(length) : sealed.subarray(0, length);
    sealed.writeUInt32BE(checksumOf(key, value), length);
    sealed[0] = (sealed[0] as number) | sealedBit;
    return sealed;
  }

  /** Returns a buffer of exactly this size. */
  #bufferOf(size: number): Buffer {
    if (size <= smallBytes) return (this.#views[size] ??= this.#small.subarray(0, size));
    if (size > this.#large.length) {
      const grown = Buffer.allocUnsafeSlow(Math.max(size, Math.min(keptBytesMax, this.#large.length * 2)));
      if (grown.length > keptBytesMax) return grown.subarray(0, size);
      this.#large = grown;
    }
    return this.#large.subarray(0, size);
  }
}

/**
 * Verifies and strips a value's checksum, in place.
 * @throws AkasaError `store_damaged`
 */
export function openValue(key: Buffer, stored: Buffer): Buffer {
  const first = stored[0] ?? 0;
  if (first < sealedBit) return checkUnsealed(key, stored);
  const end = stored.length - checksumBytes;
  if (end < 1) throw damaged("truncated entry");
  const value = stored.subarray(0, end);
  value[0] = first & ~sealedBit;
  if (checksumOf(key, value) !== stored.readUInt32BE(end)) throw damaged("checksum mismatch in an entry");
  return value;
}

/** Like {@link openValue}, but returns null for a corrupt value. */
export function openIfIntact(key: Buffer, stored: Buffer): Buffer | null {
  try {
    return openValue(key, stored);
  } catch (error) {
    if (error instanceof AkasaError) return null;
    throw error;
  }
}

/** Returns false for a value of format 1. */
export function hasChecksum(stored: Buffer): boolean {
  return (stored[0] ?? 0) >= sealedBit;
}

/** Verifies a value without changing it. */
export function hasValidChecksum(key: Buffer, stored: Buffer): boolean {
  return hasChecksum(stored) && openIfIntact(key, Buffer.from(stored)) !== null;
}

/** Returns a value of this size that every reader rejects as corrupt. */
export function corruptValue(size: number): Buffer {
  // Without the checksum bit a value must be an event, and this one claims to be longer than any value.
  return Buffer.alloc(size, 0xff).fill(EventType.void, 0, 1);
}

/** For each session event type: its key space, and how many bytes after the header are part of its key. */
const ownKeys: Readonly<Partial<Record<number, readonly [space: KeySpace, length: number]>>> = {
  [EventType.session]: [KeySpace.session, numberBytes],
  [EventType.presence]: [KeySpace.presence, numberBytes],
  [EventType.subscribed]: [KeySpace.subscription, numberBytes],
  [EventType.will]: [KeySpace.will, numberBytes],
  [EventType.taken]: [KeySpace.received, numberBytes + 2],
};

const crc32Table = crcTable(0xedb8_8320);

/** Offset of a subscription's filter, which is also part of its key. */
const filterAt = eventHead + 11;

/**
 * Verifies a session value other than a queue entry, from `start` to `end`. The key is derived from the value. Returns
 * the end of the value without its checksum.
 * @throws AkasaError `store_damaged`
 */
export function openOfSession(bytes: Buffer, start: number, end: number): number {
  const first = bytes[start] as number;
  const valueEnd = openUnchecked(bytes, start, end);
  if (eventEnd(bytes, start, valueEnd) !== valueEnd) throw damaged("trailing bytes after an event");
  const type = bytes[start] as number;
  const own = ownKeys[type];
  if (own === undefined) throw damaged(`unexpected event type ${type} in a session entry`);
  if (first < sealedBit) return valueEnd;
  const [space, length] = own;
  const ownAt = start + eventHead;
  let sum = addBytes(addByte(0, space), bytes, ownAt, ownAt + length);
  if (type === EventType.subscribed) sum = addBytes(sum, bytes, start + filterAt, valueEnd);
  const isValid = crcOf(bytes, start, valueEnd, sum) === bytes.readUInt32BE(valueEnd);
  if (!isValid) throw damaged("checksum mismatch in an entry");
  return valueEnd;
}

/** Strips the checksum without verifying it, for values that are read again before use. Returns the end offset. */
export function openUnchecked(bytes: Buffer, start: number, end: number): number {
  const first = bytes[start] as number;
  if (first < sealedBit) return end;
  bytes[start] = first & ~sealedBit;
  return Math.max(start, end - checksumBytes);
}

/** Validates a format 1 value. Trailing bytes could be the checksum of a value whose checksum bit was flipped. */
function checkUnsealed(key: Buffer, value: Buffer): Buffer {
  let at = key[0] === KeySpace.mark ? numberBytes * 2 + 4 : eventEnd(value, 0, value.length);
  if (key[0] === KeySpace.queued && at < value.length) at = eventEnd(value, at, value.length);
  if (at !== value.length) throw damaged("trailing bytes after an event");
  return value;
}

/** The checksum covers the key, so a value under the wrong key is detected too. */
function checksumOf(key: Buffer, value: Buffer): number {
  return crc32(value, addBytes(0, key, 0, key.length) >>> 0);
}

/** Adds key bytes to the checksum seed. Keys are too short to justify a second zlib call. */
function addBytes(sum: number, bytes: Buffer, from: number, to: number): number {
  let next = sum;
  for (let at = from; at < to; at++) next = addByte(next, bytes[at] as number);
  return next;
}

function addByte(sum: number, byte: number): number {
  return Math.imul(sum ^ byte, 0x0100_0193);
}

/** Equivalent to zlib's `crc32`, but avoids the call overhead for the millions of small values read at startup. */
function crcOf(bytes: Buffer, start: number, end: number, before: number): number {
  if (end - start > smallBytes) return crc32(bytes.subarray(start, end), before >>> 0);
  let sum = ~before;
  for (let at = start; at < end; at++) sum = (sum >>> 8) ^ (crc32Table[(sum ^ (bytes[at] as number)) & 255] as number);
  return ~sum >>> 0;
}
