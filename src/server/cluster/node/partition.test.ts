import assert from "node:assert/strict";
import { test } from "node:test";
import { shouldEvict, type Reaches } from "./partition.ts";

/** Nodes that run, each with those that it does not reach. */
function nodes(...unreached: readonly (readonly number[])[]): Reaches {
  return new Map(unreached.map((numbers, node) => [node, { isReady: true, unreached: numbers }]));
}

/** Who goes, as each of two nodes sees it. */
function verdicts(one: number, other: number, all: Reaches): readonly number[] {
  return [shouldEvict(other, one, all) ? other : one, shouldEvict(one, other, all) ? one : other];
}

test("of two nodes that do not reach each other the one goes that fewer others reach, and both see it so", () => {
  assert.deepEqual(verdicts(0, 1, nodes([1, 2], [0], [0])), [0, 0]);
  assert.deepEqual(verdicts(0, 2, nodes([2], [2], [0, 1])), [2, 2]);
  // The third one reaches both.
  assert.deepEqual(verdicts(0, 1, nodes([1], [0], [])), [1, 1]);
  assert.deepEqual(verdicts(0, 1, nodes([1], [0])), [1, 1]);
});
