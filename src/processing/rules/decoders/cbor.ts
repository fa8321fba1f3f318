/** Decodes CBOR (RFC 8949). */
import type * as Cbor from "cbor2";

import { parseJson } from "../../../foundation/base/mod.ts";
import {
  bufferOf,
  depthMax,
  doubleValue,
  integerValue,
  keyOf,
  mapOf,
  mapValue,
  timestampValue,
  undecodable,
} from "./decoded-value.ts";
import { loadCbor } from "./libraries.ts";
import { TooManyValues } from "./value-limit.ts";

/** Converting a longer integer to decimal digits takes more than linear time. */
const bignumBytesMax = 256;

/** Tags that do not change the meaning of their content: date strings, encoding hints, URIs, UUIDs, sets. */
const transparentTags: ReadonlySet<number> = new Set([0, 21, 22, 23, 24, 32, 33, 34, 36, 37, 258, 259, 1004, 55_799]);

/** Returns a function that decodes exactly one data item. */
export function cborDecoder(valuesMax: number): (bytes: Buffer) => unknown {
  const { decode, SequenceEvents, Tag } = loadCbor();
  const options: Cbor.DecodeOptions = {
    // The library counts an array as two levels.
    maxDepth: 2 * depthMax,
    // The library's own tags create objects such as regular expressions, and round timestamps.
    ignoreGlobalTags: true,
    createObject: (entries) => mapValue(entries.map(([key, value]) => [keyOf(key), value])),
  };
  const convert = (value: unknown): unknown => {
    if (typeof value === "bigint") return integerValue(value);
    if (typeof value === "number") return doubleValue(value);
    if (value === undefined || value === null) return null;
    if (typeof value !== "object") return value;
    if (value instanceof Uint8Array) return bufferOf(value);
    if (Array.isArray(value)) return value.map(convert);
    if (value instanceof Tag) {
      const tag = Number(value.tag);
      if (tag === 1) return epochTime(value.contents);
      if (tag === 2 || tag === 3) return integerValue(integerOf(value));
      if (tag === 4) return decimalFraction(value.contents);
      const content = convert(value.contents);
      return transparentTags.has(tag) ? content : { tag: integerValue(BigInt(value.tag.valueOf())), value: content };
    }
    if (Object.getPrototypeOf(value) !== Object.prototype) throw undecodable("the data has an unassigned simple value");
    return mapOf(Object.entries(value).map(([key, inner]) => [key, convert(inner)]));
  };
  const integerOf = (value: unknown): bigint => {
    if (typeof value === "bigint") return value;
    if (typeof value === "number" && Number.isSafeInteger(value)) return BigInt(value);
    if (!(value instanceof Tag && (value.tag === 2 || value.tag === 3) && value.contents instanceof Uint8Array)) {
      throw undecodable("a tagged number is malformed");
    }
    if (value.contents.length > bignumBytesMax) throw undecodable(`an integer has more than ${bignumBytesMax} bytes`);
    const magnitude = BigInt(`0x0${bufferOf(value.contents).toString("hex")}`);
    return value.tag === 2 ? magnitude : -1n - magnitude;
  };
  const decimalFraction = (content: unknown): unknown => {
    if (!Array.isArray(content) || content.length !== 2) throw undecodable("a tagged number is malformed");
    return parseJson(decimalText(integerOf(content[1]), integerOf(content[0])));
  };
  return (bytes) => {
    if (bytes.length > valuesMax) {
      const events = new SequenceEvents(bytes, options);
      for (let count = 0; events.read() !== undefined; count++)
        if (count === valuesMax) throw new TooManyValues(valuesMax);
    }
    return convert(decode(bytes, options));
  };
}

/** Writes the decimal point where possible, because more sinks accept that than an exponent. */
function decimalText(mantissa: bigint, exponent: bigint): string {
  if (exponent < -40n || exponent > 40n) return `${mantissa}e${exponent}`;
  if (exponent >= 0n) return String(mantissa * 10n ** exponent);
  const point = Number(exponent);
  const digits = String(mantissa < 0n ? -mantissa : mantissa).padStart(1 - point, "0");
  return `${mantissa < 0n ? "-" : ""}${digits.slice(0, point)}.${digits.slice(point)}`;
}

/** Uses the shortest decimal form of the seconds, so that 1767225600.1 does not become 1767225600.099999905. */
function epochTime(seconds: unknown): string {
  if (typeof seconds !== "number" || !Number.isFinite(seconds)) throw undecodable("a timestamp is out of range");
  const decimals = /\.(\d+)$/.exec(String(seconds))?.[1]?.length ?? 9;
  const whole = Math.floor(seconds);
  const nanoseconds = Math.round(Number((seconds - whole).toFixed(Math.min(decimals, 9))) * 1e9);
  return nanoseconds === 1e9 ? timestampValue(whole + 1, 0) : timestampValue(whole, nanoseconds);
}
