import { Optional } from "@marcbachmann/cel-js";

import { ExactNumber } from "../../../foundation/base/mod.ts";
import { mapOf } from "../decoders/decoded-value.ts";

/**
 * Converts a CEL value to a JSON-compatible value. Integers become numbers, or strings if a number would be inexact.
 * Bytes become base64, timestamps ISO 8601 strings, and durations milliseconds. An {@link ExactNumber} from a payload
 * is kept, and `JSON.stringify` writes it as a number.
 * @throws TypeError for NaN and infinite numbers
 */
export function plainValue(value: unknown): unknown {
  switch (typeof value) {
    case "bigint":
      return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
    case "number":
      if (!Number.isFinite(value)) throw new TypeError(`a calculation returned ${value}, which JSON cannot represent`);
      return value;
    case "object":
      return value === null ? null : plainObject(value);
    default:
      return value;
  }
}

/** Copies only if something needs converting, because most values come from JSON. */
function plainObject(value: object): unknown {
  if (Array.isArray(value)) return plainList(value);
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null) return plainInstance(value);
  const entries = Object.entries(value);
  let changed: Record<string, unknown> | null = null;
  for (const [key, inner] of entries) {
    const plain = plainValue(inner);
    if (plain === inner) continue;
    changed ??= mapOf(entries);
    // The copy already has the key, so an assignment works even for __proto__.
    changed[key] = plain;
  }
  return changed ?? value;
}

function plainList(list: readonly unknown[]): readonly unknown[] {
  let changed: unknown[] | null = null;
  for (const [index, inner] of list.entries()) {
    const plain = plainValue(inner);
    if (plain === inner) continue;
    changed ??= [...list];
    changed[index] = plain;
  }
  return changed ?? list;
}

function plainInstance(value: object): unknown {
  if (value instanceof ExactNumber) return value;
  if (value instanceof Date) return value.toISOString();
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  if (value instanceof Map) return plainValue(Object.fromEntries(value));
  if (value instanceof Optional) return value.hasValue() ? plainValue(value.value()) : null;
  const primitive: unknown = value.valueOf();
  if (typeof primitive === "object") throw new TypeError("the result cannot be converted to JSON");
  return plainValue(primitive);
}

/** The value of an optional, such as `payload.?a`, or `absent` if it is missing or null. Other values are unchanged. */
export function presentValue(value: unknown, absent: unknown = null): unknown {
  if (!(value instanceof Optional)) return value;
  return value.hasValue() ? (value.value() ?? absent) : absent;
}

/** Converts an expression's result to a payload. Strings and bytes are unchanged; other values become JSON. */
export function payloadOf(value: unknown): Uint8Array | string {
  if (typeof value === "string" || value instanceof Uint8Array) return value;
  return JSON.stringify(plainValue(value));
}
