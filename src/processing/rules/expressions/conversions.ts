// The conversion functions of CEL. A value that has no exact meaning in the target type is an error.
import { isUtf8 } from "node:buffer";
import { UnsignedInt } from "@marcbachmann/cel-js/evaluator";

import { ExactNumber } from "../../../foundation/base/mod.ts";
import { bufferOf } from "../decoders/decoded-value.ts";
import { evaluationError } from "./evaluation-error.ts";
import type { Functions } from "./function-table.ts";
import { checkedInt, doubleOf, isInt64 } from "./numbers.ts";

function cannotConvert(type: string): Error {
  return evaluationError(`${type}_conversion_error`, `${type}() type error: cannot convert to ${type}`);
}

function parseInteger(text: string, type: "int" | "uint"): bigint {
  // `BigInt` also accepts an empty string, spaces, and prefixes such as 0b.
  if (!/^[+-]?\d{1,100}$/.test(text)) throw cannotConvert(type);
  const value = BigInt(text);
  if (type === "int" ? isInt64(value) : BigInt.asUintN(64, value) === value) return value;
  throw cannotConvert(type);
}

function parseDouble(text: string): number {
  if (/^[+-]?inf(?:inity)?$/i.test(text)) return text.startsWith("-") ? -Infinity : Infinity;
  if (/^nan$/i.test(text)) return NaN;
  const value = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i.test(text) ? Number(text) : NaN;
  if (Number.isFinite(value)) return value;
  throw cannotConvert("double");
}

function parseBool(text: string): boolean {
  if (/^(?:1|t|true|True|TRUE)$/.test(text)) return true;
  if (/^(?:0|f|false|False|FALSE)$/.test(text)) return false;
  throw cannotConvert("bool");
}

function intOfDouble(value: number): bigint {
  // CEL excludes both limits, because a double at a limit may be a rounded value from beyond it.
  if (Math.abs(value) < 2 ** 63) return BigInt(Math.trunc(value));
  throw evaluationError("numeric_overflow", "int() type error: integer overflow");
}

function uintOfDouble(value: number): UnsignedInt {
  if (value >= 0 && value < 2 ** 64) return new UnsignedInt(BigInt(Math.trunc(value)));
  throw evaluationError("numeric_overflow", "uint() type error: unsigned integer overflow");
}

/** The digits before the decimal point; null for a number with an exponent. */
function integerPartOf({ text }: ExactNumber): bigint | null {
  return new ExactNumber(text.replace(/\.\d+$/, "")).toBigInt();
}

function decodeUtf8(bytes: Uint8Array): string {
  if (isUtf8(bytes)) return bufferOf(bytes).toString();
  throw evaluationError("string_conversion_error", "string() type error: the bytes are not UTF-8");
}

const unchanged = (value: unknown): unknown => value;

export const conversions: Functions = {
  "dyn(dyn): dyn": unchanged,
  "bool(bool): bool": unchanged,
  "bool(string): bool": parseBool,
  "bytes(bytes): bytes": unchanged,
  "bytes(string): bytes": (text: string) => Buffer.from(text),
  "double(double): double": unchanged,
  "double(int): double": doubleOf,
  "double(uint): double": doubleOf,
  "double(number): double": doubleOf,
  "double(string): double": parseDouble,
  "int(int): int": unchanged,
  "int(uint): int": ({ value }: UnsignedInt) => checkedInt(value),
  "int(double): int": intOfDouble,
  "int(number): int": (value: ExactNumber) => checkedInt(integerPartOf(value) ?? intOfDouble(value.toNumber())),
  "int(string): int": (text: string) => parseInteger(text, "int"),
  "uint(uint): uint": unchanged,
  "uint(int): uint": (value: bigint) => new UnsignedInt(value),
  "uint(double): uint": uintOfDouble,
  "uint(number): uint": (value: ExactNumber) => {
    const integer = value.toNumber() < 0 ? null : integerPartOf(value);
    return integer === null ? uintOfDouble(value.toNumber()) : new UnsignedInt(integer);
  },
  "uint(string): uint": (text: string) => new UnsignedInt(parseInteger(text, "uint")),
  "string(string): string": unchanged,
  "string(bool): string": String,
  "string(int): string": String,
  "string(uint): string": String,
  "string(number): string": String,
  "string(double): string": (value: number) =>
    String(value)
      .replace(/^Infinity/, "+Inf")
      .replace("Infinity", "Inf"),
  "string(bytes): string": decodeUtf8,
};
