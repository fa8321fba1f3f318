import { types } from "node:util";

/**
 * Like `instanceof Error`, but also true for an error from another realm. Under Jest the broker runs in its own realm,
 * so the errors of Node's modules, such as `ENOENT`, are not instances of its `Error`.
 */
export function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value);
}
