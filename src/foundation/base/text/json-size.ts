/** Measures JSON before it is parsed. The text `{},` takes 64 bytes of heap, and a full heap aborts the process. */
import { getHeapStatistics } from "node:v8";

/** The size of a JSON document. */
export interface JsonSize {
  /** Scalars, arrays, objects and keys. */
  readonly values: number;
  /** Levels of arrays and objects. */
  readonly depth: number;
}

/** A value takes up to 256 bytes while it is decoded, so one payload gets at most an eighth of the heap. */
const heapBytesPerValue = 2048;

/** The default limit on the values in one payload. */
export const defaultValuesMax: number = Math.min(
  1_000_000,
  Math.floor(getHeapStatistics().heap_size_limit / heapBytesPerValue),
);

/** The largest limit on values that can be configured. */
export const configuredValuesMax = 100_000_000;

/** False if a JSON text of this length cannot exceed the limit, because all values but one have a separator. */
export function mayExceedValues(length: number, valuesMax: number): boolean {
  return length >= 2 * valuesMax;
}

/** Stops as soon as the count exceeds `valuesMax`. For invalid JSON, it covers all that a parser would build. */
export function measureJson(text: string, valuesMax: number): JsonSize {
  let [values, level, depth] = [0, 0, 0];
  let expectsValue = true;
  for (let at = 0; at < text.length && values <= valuesMax; at++) {
    const code = text.charCodeAt(at);
    // Includes NUL, which pads the payloads of some devices.
    const isSpace = code <= 0x20;
    // A word after a space, or a string, counts even without a comma: repairing such a text also takes memory.
    if (isSpace || code === 0x22) expectsValue = true;
    if (isSpace) continue;
    if (code === 0x5d || code === 0x7d) {
      level--;
      expectsValue = false;
      continue;
    }
    const opens = code === 0x5b || code === 0x7b;
    const separates = code === 0x2c || code === 0x3a;
    if (expectsValue && !separates) values++;
    expectsValue = opens || separates;
    if (opens) depth = Math.max(depth, ++level);
    else if (code === 0x22) {
      while (++at < text.length && text.charCodeAt(at) !== 0x22) if (text.charCodeAt(at) === 0x5c) at++;
    }
  }
  return { values, depth };
}

/** True if a JSON text has more than `valuesMax` values. */
export function exceedsValues(text: string, valuesMax: number): boolean {
  return mayExceedValues(text.length, valuesMax) && measureJson(text, valuesMax).values > valuesMax;
}
