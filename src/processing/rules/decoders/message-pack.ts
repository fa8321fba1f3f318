/** Decodes MessagePack. */
import { isUtf8 } from "node:buffer";

import {
  bufferOf,
  depthMax,
  doubleValue,
  integerValue,
  keyOf,
  mapValue,
  timestampValue,
  undecodable,
} from "./decoded-value.ts";
import { loadMessagePack } from "./libraries.ts";
import { TooManyValues } from "./value-limit.ts";

/** Starts every string key while the library runs, which would reject `__proto__` and merge 1 with "1". */
const keyMark = "$";

/** Returns a function that decodes exactly one value. */
export function messagePackDecoder(valuesMax: number): (bytes: Buffer) => unknown {
  const { decode, decodeTimestampToTimeSpec, EXT_TIMESTAMP } = loadMessagePack();
  const options = {
    useBigInt64: true,
    mapKeyConverter: (key: unknown) => (typeof key === "string" ? key : `#${keyOf(key)}`),
    keyDecoder: {
      canBeCached: () => true,
      decode: (bytes: Uint8Array, start: number, length: number) =>
        keyMark + bufferOf(bytes).toString("utf8", start, start + length),
    },
    extensionCodec: {
      tryToEncode: () => null,
      decode(data: Uint8Array, type: number): unknown {
        if (type !== EXT_TIMESTAMP) return { [`${keyMark}type`]: type, [`${keyMark}data`]: data };
        const { sec, nsec } = decodeTimestampToTimeSpec(data);
        return timestampValue(sec, nsec);
      },
    },
  };
  return (bytes) => {
    checkValue(bytes, 0, 0, { values: 0, valuesMax });
    return converted(decode(bytes, options));
  };
}

function converted(value: unknown): unknown {
  if (typeof value === "bigint") return integerValue(value);
  if (typeof value === "number") return doubleValue(value);
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Uint8Array) return bufferOf(value);
  if (Array.isArray(value)) return value.map(converted);
  return mapValue(Object.entries(value).map(([key, inner]) => [key.slice(1), converted(inner)]));
}

type Layout = readonly [kind: "bytes" | "string" | "array" | "map", lengthBytes: number, fixedLength: number];

/** What follows each of the type bytes 0xc0 to 0xdf. */
const layouts: readonly Layout[] = [
  // nil, unused, false, true; bin; ext
  ...[0, 0, 0, 0].map((fixed): Layout => ["bytes", 0, fixed]),
  ...[1, 2, 4].map((length): Layout => ["bytes", length, 0]),
  ...[1, 2, 4].map((length): Layout => ["bytes", length, 1]),
  // float, uint, int, fixext
  ...[4, 8, 1, 2, 4, 8, 1, 2, 4, 8, 2, 3, 5, 9, 17].map((fixed): Layout => ["bytes", 0, fixed]),
  ...[1, 2, 4].map((length): Layout => ["string", length, 0]),
  ...[2, 4].map((length): Layout => ["array", length, 0]),
  ...[2, 4].map((length): Layout => ["map", length, 0]),
];

function layoutOf(type: number): Layout {
  if (type < 0x80 || type >= 0xe0) return ["bytes", 0, 0];
  if (type < 0xa0) return [type < 0x90 ? "map" : "array", 0, type & 0x0f];
  return layouts[type - 0xc0] ?? ["string", 0, type & 0x1f];
}

/**
 * Checks what the library does not: it has no depth limit, allocates arrays for their declared length before it reads
 * an element, and turns invalid UTF-8 into other characters.
 * @returns the offset after the value
 */
function checkValue(bytes: Buffer, start: number, depth: number, count: { values: number; valuesMax: number }): number {
  if (++count.values > count.valuesMax) throw new TooManyValues(count.valuesMax);
  if (depth > depthMax) throw undecodable(`the data is nested more than ${depthMax} levels deep`);
  const [kind, lengthBytes, fixedLength] = layoutOf(bytes[start] ?? 0);
  let at = start + 1 + lengthBytes;
  if (at > bytes.length) throw undecodable("the data is truncated");
  const length = fixedLength + (lengthBytes === 0 ? 0 : bytes.readUIntBE(start + 1, lengthBytes));
  if (at + length > bytes.length) throw undecodable("the data is truncated");
  if (kind === "string" && !isUtf8(bytes.subarray(at, at + length))) throw undecodable("a string is not UTF-8");
  if (kind === "string" || kind === "bytes") return at + length;
  for (let left = kind === "map" ? 2 * length : length; left > 0; left--) at = checkValue(bytes, at, depth + 1, count);
  return at;
}
