import { isError } from "./is-error.ts";

/** An error with a description that contains neither message data nor text from another system. */
interface SummarizedError extends Error {
  readonly safeSummary?: unknown;
  readonly code?: unknown;
}

/**
 * Attaches the text that the log and viewers get instead of the error's message.
 * @param summary must not depend on message data; default: the message itself
 */
export function withSummary<Kind extends Error>(error: Kind, summary: string = error.message): Kind {
  return Object.assign(error, { safeSummary: summary });
}

/** The summary that {@link withSummary} attached, or null. */
export function attachedSummary({ safeSummary }: SummarizedError): string | null {
  return typeof safeSummary === "string" ? safeSummary : null;
}

/** Error codes of Node.js (`ENOENT`, `ERR_INVALID_URL`) and of the CEL library (`no_such_key`). */
const codePattern = /^(?:E[A-Z]{2,14}|ERR_[A-Z\d_]{1,50}|[a-z]+(?:_[a-z]+){1,5})$/;

/**
 * Describes an error without its message, which may quote the data that caused it: `SyntaxError`,
 * `EvaluationError (no_such_key)`.
 */
export function errorSummary(error: unknown): string {
  if (!isError(error)) return `a thrown ${typeof error}`;
  const { name, code }: SummarizedError = error;
  const type = /^\w{1,40}$/.test(name) ? name : "Error";
  return attachedSummary(error) ?? (typeof code === "string" && codePattern.test(code) ? `${type} (${code})` : type);
}

/** {@link errorSummary}, followed by the stack frames: they locate the failure in a user's module. */
export function errorSummaryWithStack(error: unknown): string {
  const summary = errorSummary(error);
  if (!isError(error) || typeof error.stack !== "string" || typeof error.message !== "string") return summary;
  // A message may have lines that look like frames. If it was changed after the stack was captured, its end is unknown.
  const start = error.stack.indexOf(error.message);
  if (start < 0) return summary;
  const lines = error.stack.slice(start + error.message.length).split("\n");
  return [summary, ...lines.slice(1).filter((line) => line.startsWith("    at "))].join("\n");
}

/** The message of an error, or the thrown value as text. It may contain message data. */
export function errorDetail(error: unknown): string {
  return isError(error) ? error.message : String(error);
}

/** {@link errorDetail} with the stack frames, for the report of a bug. */
export function errorStack(error: unknown): string {
  return isError(error) ? (error.stack ?? error.message) : String(error);
}
