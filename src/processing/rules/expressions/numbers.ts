/**
 * The four representations of a number: `bigint` for CEL's `int`, `UnsignedInt`, `number` for `double`, and
 * {@link ExactNumber} for a JSON number that a double would change. An exact integer compares and calculates exactly.
 * Any other exact number acts as the nearest double, like all JSON numbers.
 */
import { UnsignedInt } from "@marcbachmann/cel-js/evaluator";

import { ExactNumber } from "../../../foundation/base/mod.ts";
import { evaluationError } from "./evaluation-error.ts";

export type Numeric = ExactNumber | UnsignedInt | bigint | number;

export function isNumeric(value: unknown): value is Numeric {
  return (
    typeof value === "number" ||
    typeof value === "bigint" ||
    value instanceof ExactNumber ||
    value instanceof UnsignedInt
  );
}

/** Null for a fraction, and for a double that may already be rounded. */
export function integerOf(value: Numeric): bigint | null {
  if (value instanceof ExactNumber) return value.toBigInt();
  if (typeof value === "number") return Number.isSafeInteger(value) ? BigInt(value) : null;
  return value.valueOf();
}

export function doubleOf(value: Numeric): number {
  return value instanceof ExactNumber ? value.toNumber() : Number(value.valueOf());
}

export function isInt64(value: bigint): boolean {
  return BigInt.asIntN(64, value) === value;
}

/** @throws EvaluationError if the value does not fit into an `int` */
export function checkedInt(value: bigint): bigint {
  if (isInt64(value)) return value;
  throw evaluationError("numeric_overflow", "integer overflow");
}

/** Negative if `left` is less, zero if it is equal, and NaN if either number is NaN. */
export function compareNumbers(left: Numeric, right: Numeric): number {
  const [one, two] = [doubleOf(left), doubleOf(right)];
  if (one !== two) return one - two;
  if (Math.abs(one) <= Number.MAX_SAFE_INTEGER) return 0;
  // Different integers may round to the same double.
  const [exactOne, exactTwo] = [integerOf(left), integerOf(right)];
  return exactOne === null || exactTwo === null ? 0 : Number(exactOne - exactTwo);
}
