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
