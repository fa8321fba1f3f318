import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterStatus } from "../../../server/broker/mod.ts";
import { planJoin } from "./join-plan.ts";

/** Plans a join to the nodes a and b and the witness w. Names that begin with w join as a witness. */
function changes(down: string | null, node: string, replaces: string | null = null): string[] {
  const nodes = ["a", "b"].map((name) => ({ name, stores: true, state: name === down ? "gone" : "running" }));
  const members = ["a", "b", "w"].map((name) => ({
    url: `https://${name}:7884`,
    state: name === down ? "down" : "healthy",
  }));
  const status = { nodes, etcd: { members } } as unknown as ClusterStatus;
  const plan = planJoin(status, { node, replaces, isWitness: node.startsWith("w") });
  return plan.changes.map((change) => `${change.kind} ${change.node}`);
}

test("a running node or witness is never replaced", () => {
  assert.throws(() => changes(null, "a"), /a is running/);
  assert.throws(() => changes(null, "w"), /w is running/);
  assert.throws(() => changes("b", "c", "a"), /a is running/);
});

test("a replacement at the same address changes no membership", () => {
  assert.deepEqual([changes("a", "a"), changes("a", "a", "a"), changes("w", "w")], [[], [], []]);
});

test("a replacement at a new address removes the dead machine first", () => {
  assert.deepEqual(
    [changes("a", "c", "a"), changes("w", "w2", "w")],
    [
      ["leave a", "join c"],
      ["leave w", "join w2"],
    ],
  );
});

test("a join that a dead member would block names that member, even after a misspelled --replace", () => {
  for (const replaces of [null, "x"]) assert.throws(() => changes("a", "c", replaces), /add --replace a/);
});

test("a second witness is refused", () => {
  assert.throws(() => changes(null, "w2"), /already has the witness w/);
});

test("a node cannot use the join port of another node", () => {
  assert.throws(() => changes(null, "a:7886"), /too close/);
  assert.deepEqual(changes(null, "a:7887"), ["join a:7887"]);
});
