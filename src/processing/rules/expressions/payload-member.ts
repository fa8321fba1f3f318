import { ExactNumber, parseJson } from "../../../foundation/base/mod.ts";
import { findMember } from "./members.ts";

/** Larger payloads are parsed in full, because V8 is faster than this scanner on long input. */
const searchedBytesMax = 4096;

/** Maximum nesting depth that the scanner handles. */
const depthMax = 32;

const nothing = Buffer.alloc(0);
const powersOfTen: readonly number[] = Array.from({ length: 16 }, (_, exponent) => 10 ** exponent);

const quote = 0x22;
const comma = 0x2c;
const minus = 0x2d;
const point = 0x2e;
const zero = 0x30;
const nine = 0x39;
const colon = 0x3a;
const openBracket = 0x5b;
const backslash = 0x5c;
const closeBracket = 0x5d;
const openBrace = 0x7b;
const closeBrace = 0x7d;

/** 1 for each byte that may appear unescaped in an ASCII string. */
const isPlain = Uint8Array.from({ length: 256 }, (_, byte) =>
  byte >= 0x20 && byte < 0x80 && byte !== quote && byte !== backslash ? 1 : 0,
);

/** Returned instead of an offset for input that the scanner does not handle. */
const unsupported = -1;

/**
 * A member of the payload, such as `payload.press.celsius`. Scans the raw bytes for a number, string or boolean without
 * building the other values, which is several times faster than `JSON.parse`.
 *
 * The whole payload is scanned, because a later syntax error makes it invalid and the last duplicate key wins. Escapes,
 * non-ASCII characters, exponents and invalid JSON are left to `JSON.parse`.
 */
export class PayloadMember {
  readonly #keys: readonly string[];
  #bytes: Buffer = nothing;
  /**
   * The byte before this offset is the closing brace. It stops every scan except inside strings, which check bounds.
   */
  #end = 0;
  #depth = 0;
  /** Offset of the value that was found. */
  #found = unsupported;

  /** @param keys the path of the member, outermost first; not empty */
  constructor(keys: readonly string[]) {
    this.#keys = keys;
  }

  /** The member's value in a parsed payload. Undefined if it is missing or not a primitive. */
  valueIn(payload: unknown): unknown {
    let value = payload;
    for (const key of this.#keys) value = findMember(value, key);
    return typeof value === "object" && !(value instanceof ExactNumber) ? undefined : value;
  }

  /**
   * The member's value in the raw bytes. Undefined as in {@link valueIn}, or if the scanner cannot handle the input.
   */
  find(bytes: Buffer, start: number, end: number): unknown {
    let last = end - 1;
    while (last > start && isSpace(bytes[last] as number)) last--;
    if (last <= start || end - start > searchedBytesMax || bytes[last] !== closeBrace) return undefined;
    const first = skipSpace(bytes, start);
    if (bytes[first] !== openBrace) return undefined;
    this.#bytes = bytes;
    this.#end = last + 1;
    this.#depth = 0;
    this.#found = unsupported;
    const isRead = this.#skipObject(first + 1, 0) === last + 1;
    const value = isRead && this.#found !== unsupported ? plainValueAt(bytes, this.#found) : undefined;
    this.#bytes = nothing;
    return value;
  }

  /** @param level index of the key to find in this object; -1 for none */
  #skipObject(from: number, level: number): number {
    if (++this.#depth > depthMax) return unsupported;
    const bytes = this.#bytes;
    const end = this.#end;
    let at = skipSpace(bytes, from);
    if (bytes[at] !== closeBrace) {
      for (;;) {
        if (bytes[at] !== quote) return unsupported;
        const start = at + 1;
        const close = endOfString(bytes, start, end);
        if (close === unsupported) return unsupported;
        at = skipSpace(bytes, close + 1);
        if (bytes[at] !== colon) return unsupported;
        at = skipSpace(bytes, at + 1);
        if (level < 0) at = this.#skipValue(at);
        else if (isText(bytes, start, close, this.#keys[level] as string)) at = this.#scanMatch(at, level);
        else at = this.#skipValue(at);
        if (at === unsupported || at >= end) return unsupported;
        at = skipSpace(bytes, at);
        if (bytes[at] === closeBrace) break;
        if (bytes[at] !== comma) return unsupported;
        at = skipSpace(bytes, at + 1);
      }
    }
    this.#depth--;
    return at + 1;
  }

  #scanMatch(at: number, level: number): number {
    const isLast = level === this.#keys.length - 1;
    // The last duplicate key wins.
    this.#found = isLast ? at : unsupported;
    return this.#bytes[at] === openBrace && !isLast ? this.#skipObject(at + 1, level + 1) : this.#skipValue(at);
  }

  #skipValue(at: number): number {
    const bytes = this.#bytes;
    switch (bytes[at]) {
      case quote: {
        const close = endOfString(bytes, at + 1, this.#end);
        return close === unsupported ? unsupported : close + 1;
      }
      case openBrace:
        return this.#skipObject(at + 1, -1);
      case openBracket:
        return this.#skipArray(at + 1);
      case 0x74:
        return isText(bytes, at, at + 4, "true") ? at + 4 : unsupported;
      case 0x66:
        return isText(bytes, at, at + 5, "false") ? at + 5 : unsupported;
      case 0x6e:
        return isText(bytes, at, at + 4, "null") ? at + 4 : unsupported;
      default:
        return skipNumber(bytes, at);
    }
  }

  #skipArray(from: number): number {
    if (++this.#depth > depthMax) return unsupported;
    const bytes = this.#bytes;
    let at = skipSpace(bytes, from);
    if (bytes[at] !== closeBracket) {
      for (;;) {
        at = this.#skipValue(at);
        if (at === unsupported || at >= this.#end) return unsupported;
        at = skipSpace(bytes, at);
        if (bytes[at] === closeBracket) break;
        if (bytes[at] !== comma) return unsupported;
        at = skipSpace(bytes, at + 1);
      }
    }
    this.#depth--;
    return at + 1;
  }
}

function isSpace(byte: number): boolean {
  return byte <= 0x20 && (byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09);
}

function skipSpace(bytes: Buffer, from: number): number {
  let at = from;
  while (isSpace(bytes[at] as number)) at++;
  return at;
}

/** Offset of a string's closing quote. */
function endOfString(bytes: Buffer, from: number, end: number): number {
  let at = from;
  while (at < end && isPlain[bytes[at] as number] === 1) at++;
  return at < end && bytes[at] === quote ? at : unsupported;
}

function isText(bytes: Buffer, start: number, end: number, text: string): boolean {
  if (end - start !== text.length) return false;
  for (let index = 0; index < text.length; index++) {
    if (bytes[start + index] !== text.charCodeAt(index)) return false;
  }
  return true;
}

function skipNumber(bytes: Buffer, from: number): number {
  let at = bytes[from] === minus ? from + 1 : from;
  const first = at;
  at = skipDigits(bytes, at);
  // JSON forbids leading zeros.
  if (at === first || (bytes[first] === zero && at > first + 1)) return unsupported;
  if (bytes[at] === point) {
    const decimals = at + 1;
    at = skipDigits(bytes, decimals);
    if (at === decimals) return unsupported;
  }
  return bytes[at] === 0x65 || bytes[at] === 0x45 ? unsupported : at;
}

function skipDigits(bytes: Buffer, from: number): number {
  let at = from;
  while ((bytes[at] as number) >= zero && (bytes[at] as number) <= nine) at++;
  return at;
}

/** Decodes a value that has already been validated. Undefined for an array, an object or null. */
function plainValueAt(bytes: Buffer, start: number): unknown {
  switch (bytes[start]) {
    case quote:
      return bytes.toString("latin1", start + 1, bytes.indexOf(quote, start + 1));
    case 0x74:
      return true;
    case 0x66:
      return false;
    case openBrace:
    case openBracket:
    case 0x6e:
      return undefined;
    default:
      return numberAt(bytes, start);
  }
}

function numberAt(bytes: Buffer, start: number): unknown {
  const isNegative = bytes[start] === minus;
  let at = isNegative ? start + 1 : start;
  let digits = 0;
  let count = 0;
  let decimals = 0;
  let inDecimals = false;
  for (; ; at++) {
    const byte = bytes[at] as number;
    if (byte === point) inDecimals = true;
    else if (byte >= zero && byte <= nine) {
      digits = digits * 10 + (byte - zero);
      count++;
      if (inDecimals) decimals++;
    } else break;
  }
  if (count > 15) return parseJson(bytes.toString("latin1", start, at));
  // Both operands are exact up to 15 digits, so the division rounds as `JSON.parse` does.
  const value = digits / (powersOfTen[decimals] as number);
  return isNegative ? -value : value;
}
