// Declares the operators that CEL lacks to the type checker.
import type { Environment } from "@marcbachmann/cel-js";

import { ExactNumber } from "../../../foundation/base/mod.ts";
import { arithmeticSigns, calculate, negated } from "./arithmetic.ts";

/** Declares arithmetic that mixes integers and doubles, and the type `number` for an {@link ExactNumber}. */
export function declareOperators(environment: Environment): void {
  environment.registerType("number", { ctor: ExactNumber, fields: {} });
  for (const sign of arithmeticSigns) {
    const run = (left: unknown, right: unknown): unknown => calculate(left, sign, right);
    const signatures = [`int ${sign} double: dyn`, `double ${sign} int`, ...(sign === "%" ? ["double % double"] : [])];
    // With these, a calculation with a payload value has the type `dyn`, which can be compared with any number.
    signatures.push(`number ${sign} int: dyn`, `number ${sign} double: dyn`);
    signatures.push(`int ${sign} number: dyn`, `double ${sign} number: dyn`);
    for (const signature of signatures) environment.registerOperator(signature, run);
  }
  environment.registerOperator("-number: dyn", negated);
}
