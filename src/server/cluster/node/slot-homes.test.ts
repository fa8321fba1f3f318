import assert from "node:assert/strict";
import { test } from "node:test";
import type { NodeEntry } from "./membership.ts";
import type { NodeList } from "./node-list.ts";
import { preferredTarget } from "./slot-failover.ts";
import { homeSlots, homesOf, resizeHomes, type SlotHomes } from "./slot-homes.ts";

const nodes = ["a", "b", "c"].map((name) => ({ name, hasLeft: false }));

function resized(list: Pick<NodeList, "nodes" | "homes">, node: number, count: number): SlotHomes {
  return resizeHomes(list, node, { count, isAutomatic: false });
}

test("in the node list of an earlier version, each slot is the index of its node", () => {
  assert.deepEqual(homesOf({ nodes }), [0, 1, 2]);
  assert.deepEqual(resized({ nodes }, 1, 1), [0, 1, 2]);
});

test("a node with more shards keeps its slot and extends the range", () => {
  assert.deepEqual(resized({ nodes }, 1, 3), [0, 1, 2, 1, 1]);
});

test("a node with fewer shards leaves its surplus slots in the range", () => {
  assert.deepEqual(resized({ nodes, homes: [0, 1, 2, 1, 1] }, 1, 1), [0, 1, 2, null, null]);
});

test("slots without a home and slots of removed nodes are reused before the range grows", () => {
  const list = { nodes: nodes.map((node, index) => ({ ...node, hasLeft: index === 1 })), homes: [0, 1, 2, null] };
  assert.deepEqual(resized(list, 2, 4), [0, 2, 2, 2, 2]);
});

test("an explicit shard count that does not fit is rejected with the available count", () => {
  const homes = resized({ nodes }, 0, 64);
  assert.throws(() => resized({ nodes, homes }, 1, 64), /shards: expected at most 34, got 64/);
});

test("shards: auto takes an equal share, and every node that is added later gets a slot", () => {
  const all = Array.from({ length: 32 }, (_, index) => ({ name: `${index}`, hasLeft: false }));
  let homes = homesOf({ nodes });
  for (const node of all.keys()) {
    homes = resizeHomes({ nodes: all.slice(0, Math.max(3, node + 1)), homes }, node, { count: 64, isAutomatic: true });
  }
  const counts = all.map((_, node) => homeSlots(homes, node).length);
  assert.deepEqual(counts, [33, 33, 33, ...Array.from({ length: 29 }, () => 1)]);
});

test("the slots of a failed node are spread over the healthy storage nodes", () => {
  const entry = { isReady: true, revision: 1 } as NodeEntry & { revision: number };
  const state = { list: nodes, homes: [0, 1, 2, 0, 0, 0], nodes: new Map([1, 2].map((node) => [node, entry])) };
  const targets = homeSlots(state.homes, 0).map((slot) => preferredTarget(slot, state));
  assert.deepEqual(targets, [1, 2, 1, 2]);
});
