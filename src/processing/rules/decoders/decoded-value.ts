/**
 * The values that decoders return. They are the same as in parsed JSON, plus bytes: a number that a double would
 * change is an `ExactNumber`, NaN and infinities are null, and a timestamp is an RFC 3339 string.
 */
import { ExactNumber, withSummary } from "../../../foundation/base/mod.ts";

/** Maximum nesting depth of a binary format. Decoders and expressions traverse values recursively. */
export const depthMax = 100;

/**
 * An error for a payload that cannot be decoded.
 * @param problem must not quote the payload
 * @param detail may quote the payload, and is omitted from logs
 */
export function undecodable(problem: string, detail?: string): TypeError {
  return withSummary(new TypeError(detail === undefined ? problem : `${problem}: ${detail.slice(0, 200)}`), problem);
}

export function integerValue(value: bigint): number | ExactNumber {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : new ExactNumber(String(value));
}

export function doubleValue(value: number): number | null {
  return Number.isFinite(value) ? value : null;
}

/** The shortest decimal that identifies a 32-bit float: 21.3 instead of 21.299999237060547. */
export function floatValue(value: number): number | null {
  if (!Number.isFinite(value)) return null;
  for (let digits = 6; digits <= 9; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return short;
  }
  return value;
}

/** A view of the same memory. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** The first second of the year 1 and the last second of the year 9999. */
const [secondsMin, secondsMax] = [-62_135_596_800, 253_402_300_799];

/** RFC 3339 in UTC with 3, 6 or 9 decimals. A `Date` would lose everything below a millisecond. */
export function timestampValue(seconds: number, nanoseconds: number): string {
  if (!(seconds >= secondsMin && seconds <= secondsMax && nanoseconds >= 0 && nanoseconds < 1e9)) {
    throw undecodable("a timestamp is out of range");
  }
  const decimals = String(nanoseconds).padStart(9, "0");
  return `${new Date(seconds * 1000).toISOString().slice(0, 19)}.${decimals.replace(/(?:000){1,2}$/, "")}Z`;
}

/** Converts the key of a binary map. Numbers and booleans become strings, as JSON has no other keys. */
export function keyOf(key: unknown): string {
  if (typeof key === "string") return key;
  if (typeof key === "number" || typeof key === "bigint" || typeof key === "boolean") return String(key);
  throw undecodable("a map key is not a string, number or boolean");
}

/** The largest array index. */
const sparseIndex = 2 ** 32 - 2;

/**
 * An empty map whose memory use does not depend on its keys. V8 stores the key "1000" of an ordinary object in an array
 * of 12 KB, unless the object has had a very large index.
 */
export function sparseMap(): Record<string, unknown> {
  const map: Record<string, unknown> = { [sparseIndex]: null };
  Reflect.deleteProperty(map, sparseIndex);
  return map;
}

function startsWithDigit([key]: readonly [string, unknown]): boolean {
  const code = key.charCodeAt(0);
  return code >= 0x30 && code <= 0x39;
}

/** Like `Object.fromEntries`, for keys that a client has chosen. */
export function mapOf(entries: readonly (readonly [string, unknown])[]): Record<string, unknown> {
  if (!entries.some(startsWithDigit)) return Object.fromEntries(entries);
  const map = sparseMap();
  // An assignment would not create a key named __proto__.
  for (const [key, value] of entries) {
    Object.defineProperty(map, key, { value, enumerable: true, writable: true, configurable: true });
  }
  return map;
}

/** A rough estimate in bytes. A small payload can decode to a large value. */
export function memoryOf(value: unknown): number {
  if (typeof value === "string") return 16 + value.length;
  if (value instanceof Uint8Array) return 100 + value.length;
  if (typeof value !== "object" || value === null) return 16;
  let bytes = 64;
  for (const inner of Object.values(value)) bytes += memoryOf(inner);
  return bytes;
}

/** Creates a map in which `__proto__` is an ordinary key. Rejects duplicates, such as 1 and "1", to lose no value. */
export function mapValue(entries: readonly (readonly [string, unknown])[]): Record<string, unknown> {
  const map = mapOf(entries);
  if (Object.keys(map).length < entries.length) throw undecodable("a map has a duplicate key");
  return map;
}
