// Functions for sensor data that CEL lacks.
import type { ExactNumber } from "../../../foundation/base/mod.ts";
import { calculate, negated } from "./arithmetic.ts";
import { compare } from "./comparisons.ts";
import { evaluationError } from "./evaluation-error.ts";
import type { Functions } from "./function-table.ts";
import { doubleOf, isNumeric, type Numeric } from "./numbers.ts";

/** Rounds a half away from zero, like `toFixed` and CEL's `math.round`. */
function roundToInteger(value: number): number {
  return Math.sign(value) * Math.round(Math.abs(value));
}

function sum(list: readonly unknown[]): unknown {
  if (!list.every(isNumeric))
    throw evaluationError("invalid_list_element_type", "sum(): the list must contain only numbers");
  return list.length === 0 ? 0 : list.reduce((total, element) => calculate(total, "+", element) as Numeric);
}

/** Returns `min` or `max`, which accept all types that have an order. */
function extreme(name: "min" | "max"): (list: readonly unknown[]) => unknown {
  const direction = name === "min" ? -1 : 1;
  return (list) => {
    if (list.length === 0) throw evaluationError("empty_list", `${name}(): the list is empty`);
    return list.reduce(
      (best, element) => (Number.isNaN(element) || compare(element, "<", best) * direction > 0 ? element : best),
      list[0],
    );
  };
}

/** The index of the first largest element, such as the class that a model finds most likely. */
function argmax(list: readonly unknown[]): bigint {
  const index = list.length === 0 ? -1 : list.indexOf(extreme("max")(list));
  if (index < 0) throw evaluationError("empty_list", "argmax(): the list is empty or contains NaN");
  return BigInt(index);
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
  "sum(list): dyn": sum,
  "list.sum(): dyn": sum,
  "min(list): dyn": extreme("min"),
  "list.min(): dyn": extreme("min"),
  "max(list): dyn": extreme("max"),
  "list.max(): dyn": extreme("max"),
  "argmax(list): int": argmax,
  "list.argmax(): int": argmax,
  "abs(double): dyn": Math.abs,
  "abs(int): int": (value: bigint) => (value < 0n ? negated(value) : value),
  "abs(number): dyn": (value: ExactNumber) => (value.text.startsWith("-") ? negated(value) : value),
};
