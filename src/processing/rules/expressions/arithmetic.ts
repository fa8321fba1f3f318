// The operators + - * / and %.
import { UnsignedInt } from "@marcbachmann/cel-js/evaluator";

import { ExactNumber } from "../../../foundation/base/mod.ts";
import { integerValue } from "../decoders/decoded-value.ts";
import { evaluationError, noSuchOperator } from "./evaluation-error.ts";
import { checkedInt, doubleOf, integerOf, isNumeric, type Numeric } from "./numbers.ts";
import { calculateTime } from "./time-arithmetic.ts";
import { kindOf } from "./value-kinds.ts";

export const arithmeticSigns = ["+", "-", "*", "/", "%"] as const;

type Sign = (typeof arithmeticSigns)[number];

const onDoubles: Readonly<Record<Sign, (left: number, right: number) => number>> = {
  "+": (left, right) => left + right,
  "-": (left, right) => left - right,
  "*": (left, right) => left * right,
  "/": (left, right) => left / right,
  "%": (left, right) => left % right,
};

const onIntegers: Readonly<Record<Sign, (left: bigint, right: bigint) => bigint>> = {
  "+": (left, right) => left + right,
  "-": (left, right) => left - right,
  "*": (left, right) => left * right,
  "/": (left, right) => {
    if (right === 0n) throw evaluationError("division_by_zero", "division by zero");
    return left / right;
  },
  "%": (left, right) => {
    if (right === 0n) throw evaluationError("modulo_by_zero", "modulo by zero");
    return left % right;
  },
};

/** @throws EvaluationError for an overflow, an integer division by zero, or unsupported types */
export function calculate(left: unknown, sign: Sign, right: unknown): unknown {
  let result: unknown;
  if (isNumeric(left) && isNumeric(right)) result = calculateNumbers(left, sign, right);
  else if (sign === "+") result = joined(left, right) ?? calculateTime(left, sign, right);
  else result = sign === "-" ? calculateTime(left, sign, right) : null;
  if (result !== null) return result;
  const hint =
    Array.isArray(left) && (Array.isArray(right) || isNumeric(right))
      ? "; for lists, use add(), sub(), mul() or div()"
      : "";
  throw noSuchOperator(`${kindOf(left)} ${sign} ${kindOf(right)}${hint}`);
}

/** Null if only one operand is a `uint`. */
function calculateNumbers(left: Numeric, sign: Sign, right: Numeric): Numeric | null {
  if (typeof left === "bigint" && typeof right === "bigint") return checkedInt(onIntegers[sign](left, right));
  if (left instanceof UnsignedInt || right instanceof UnsignedInt) {
    const areUnsigned = left instanceof UnsignedInt && right instanceof UnsignedInt;
    return areUnsigned ? new UnsignedInt(onIntegers[sign](left.value, right.value)) : null;
  }
  if (left instanceof ExactNumber || right instanceof ExactNumber) {
    const [one, two] = [integerOf(left), integerOf(right)];
    if (one !== null && two !== null && hasIntegerResult(one, sign, two)) {
      return integerValue(onIntegers[sign](one, two));
    }
  }
  return onDoubles[sign](doubleOf(left), doubleOf(right));
}

function hasIntegerResult(left: bigint, sign: Sign, right: bigint): boolean {
  if (sign === "/") return right !== 0n && left % right === 0n;
  return sign !== "%" || right !== 0n;
}

function joined(left: unknown, right: unknown): unknown {
  if (typeof left === "string" && typeof right === "string") return left + right;
  if (Array.isArray(left) && Array.isArray(right)) return left.concat(right);
  return left instanceof Uint8Array && right instanceof Uint8Array ? Buffer.concat([left, right]) : null;
}

/** Implements the unary minus. */
export function negated(value: unknown): unknown {
  if (typeof value === "number") return -value;
  if (typeof value === "bigint") return checkedInt(-value);
  if (!(value instanceof ExactNumber)) throw noSuchOperator(`-${kindOf(value)}`);
  return new ExactNumber(value.text.startsWith("-") ? value.text.slice(1) : `-${value.text}`);
}
