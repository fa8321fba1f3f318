// The errors of an expression at run time.
import { EvaluationError } from "@marcbachmann/cel-js";

/** @param code appears in logs; the message does not, so it may quote the payload */
export function evaluationError(code: string, message: string): EvaluationError {
  return new EvaluationError({ code, message });
}

/** A map lacks a key, or a list lacks an index. A condition takes that as a message that it does not apply to. */
export class MissingKey extends EvaluationError {}

export function noSuchOperator(operation: string): EvaluationError {
  return evaluationError("no_such_overload", `no such overload: ${operation}`);
}

const wrongTypeCodes = /_overload$|_type$|_conversion_error$|^invalid_comprehension_range$/;

/** True if an operator or a function has rejected the type of a value, or could not convert the value. */
export function isWrongType(error: unknown): error is EvaluationError {
  return error instanceof EvaluationError && wrongTypeCodes.test(error.code);
}

/** True if the wrong type is null. The text of such an error lists types, and no values. */
export function isCausedByNull(error: unknown): boolean {
  return isWrongType(error) && /\bnull/.test(error.message.split("\n")[0] ?? "");
}
