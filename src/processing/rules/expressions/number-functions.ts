// Functions for sensor data that CEL lacks.
import type { ExactNumber } from "../../../foundation/base/mod.ts";
import { negated } from "./arithmetic.ts";
import type { Functions } from "./function-table.ts";
import { doubleOf, type Numeric } from "./numbers.ts";

/** Rounds a half away from zero, like `toFixed` and CEL's `math.round`. */
function roundToInteger(value: number): number {
  return Math.sign(value) * Math.round(Math.abs(value));
}

function sqrt(value: Numeric): number {
  return Math.sqrt(doubleOf(value));
}

function roundTo(value: number, decimals: bigint): number {
  return Number(value.toFixed(Number(decimals)));
}

/** An exact integer needs no rounding, and keeps its digits. */
function exactly(round: (value: number, decimals: bigint) => number) {
  return (value: ExactNumber, decimals: bigint): ExactNumber | number =>
    value.toBigInt() === null ? round(value.toNumber(), decimals) : value;
}

/**
 * Functions that return a JSON number return `dyn`, like the payload, because only `dyn` can be compared with an
 * integer literal such as `80`. The type checker takes the first overload for a `dyn` argument.
 */
export const numberFunctions: Functions = {
  "round(double): dyn": roundToInteger,
  "round(int): int": (value: bigint) => value,
  "round(number): dyn": exactly(roundToInteger),
  "round(double, int): dyn": roundTo,
  "round(int, int): int": (value: bigint) => value,
  "round(number, int): dyn": exactly(roundTo),
  "floor(double): dyn": Math.floor,
  "floor(int): int": (value: bigint) => value,
  "floor(number): dyn": exactly(Math.floor),
  "ceil(double): dyn": Math.ceil,
  "ceil(int): int": (value: bigint) => value,
  "ceil(number): dyn": exactly(Math.ceil),
  "sqrt(double): dyn": sqrt,
  "sqrt(int): dyn": sqrt,
  "sqrt(uint): dyn": sqrt,
  "sqrt(number): dyn": sqrt,
  "abs(double): dyn": Math.abs,
  "abs(int): int": (value: bigint) => (value < 0n ? negated(value) : value),
  "abs(number): dyn": (value: ExactNumber) => (value.text.startsWith("-") ? negated(value) : value),
};
