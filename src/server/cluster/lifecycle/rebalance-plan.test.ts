import assert from "node:assert/strict";
import { test } from "node:test";
import { planTransfers } from "./rebalance-plan.ts";

test("a rebalance moves only the surplus, and fills each node to the average", () => {
  assert.deepEqual(planTransfers([0, 9, 7, 1]), [
    { from: 1, to: 3, clients: 3 },
    { from: 1, to: 0, clients: 1 },
    { from: 2, to: 0, clients: 3 },
  ]);
});

test("nodes that differ by one client are balanced", () => {
  for (const counts of [
    [0, 0],
    [0, 1, 0],
    [4, 5, 5],
  ])
    assert.deepEqual(planTransfers(counts), []);
});
