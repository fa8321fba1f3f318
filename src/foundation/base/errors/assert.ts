/** A violated invariant: a bug in Akasa, as opposed to a peer's error or an operational error. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
}

/** Asserts an invariant. A false condition is a bug in Akasa. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Marks a branch that the types exclude. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${String(value)}`);
}
