import assert from "node:assert/strict";

/** The cases that a fuzz target has covered, so that it cannot pass without exercising its subject. */
export class Reached extends Set<string> {}

/** Number of inputs after which a target must have covered every case. */
const enough = 200;

export function checkReached(reached: Reached, tried: number, expected: readonly string[]): void {
  if (tried < enough) return;
  const missing = expected.filter((one) => !reached.has(one));
  assert.deepEqual(missing, [], `after ${tried} inputs`);
}
