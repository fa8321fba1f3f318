import assert from "node:assert/strict";
import { test } from "node:test";
import { nextState, type NodeEvent, type NodeState } from "./node-state.ts";

function after(...events: readonly NodeEvent[]): NodeState {
  return events.reduce<NodeState>(nextState, "joining");
}

test("a node that is evicted while it runs can rejoin", () => {
  assert.equal(after("joined", "started", "lost"), "evicted");
  assert.equal(after("joined", "started", "lost", "join", "joined", "started"), "running");
});

test("an eviction during startup is remembered, even if the startup completes", () => {
  assert.equal(after("lost", "joined", "started"), "evicted");
  assert.equal(after("joined", "lost", "started"), "evicted");
});

test("a removed node does not rejoin when it loses its lease", () => {
  assert.equal(after("joined", "started", "remove", "lost"), "removed");
});

test("a rejoin that completes after the shutdown does not restart the node", () => {
  assert.equal(after("joined", "started", "lost", "stop", "join", "joined", "started"), "stopped");
});

test("a node cannot run without having joined", () => {
  assert.throws(() => after("started"), /"started" can occur in the node state "joining"/);
});
