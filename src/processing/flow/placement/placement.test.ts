import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { readFlowFolder } from "../definition/flow-files.ts";
import { type PlacedGroup, planMoves } from "./balance.ts";
import { groupFlows } from "./flow-groups.ts";

function groupsOf(files: Readonly<Record<string, string>>): string[] {
  using folder = testFolder();
  mkdirSync(join(folder.path, "connections"), { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder.path, `${name}.yaml`), text);
  const { flows, problems } = readFlowFolder(folder.path);
  assert.deepEqual([...problems], []);
  const groups = groupFlows(flows, { env: {}, directory: folder.path });
  return groups
    .map((group) =>
      group
        .map(({ name }) => name)
        .toSorted()
        .join(" "),
    )
    .toSorted();
}

test("flows that use one remote session of a bridge form a group", () => {
  const bridge = (id: string): string => `mqtt: { url: "mqtt://127.0.0.1:1", remote_client_id: ${id} }`;
  const groups = groupsOf({
    "connections/cloud": bridge("site"),
    "connections/copy": bridge("site"),
    "connections/other": bridge("other"),
    down: "source: { connection: cloud, topics: [commands] }\nto: {}",
    up: "from: [a]\nto: { connection: cloud }",
    twin: "from: [b]\nto: { connection: copy }",
    apart: "from: [c]\nto: { connection: other }",
  });
  assert.deepEqual(groups, ["apart", "down twin up"]);
});

test("flows that republish in a cycle form a group, and flows in a chain do not", () => {
  const flow = (from: string, to: string): string => `from: ["${from}/#"]\nto: { topic: "'${to}/' + topic" }`;
  const groups = groupsOf({ a: flow("a", "b"), b: flow("b", "c"), c: flow("c", "a"), before: flow("x", "a") });
  assert.deepEqual(groups, ["a b c", "before"]);
});

const at = (slot: number, flows: string, isMovable = true): PlacedGroup => ({
  slot,
  flows: flows.split(""),
  isMovable,
});

function moves(groups: readonly PlacedGroup[], files = "abcdef"): string[] {
  const candidates = [0, 1, 2].map((slot) => ({ slot, files: slot === 0 ? null : files.split("") }));
  return planMoves(groups, candidates).map(({ flows, to }) => `${flows.join("")} to ${to}`);
}

test("groups move as a whole, and flows that cannot move count for their node", () => {
  assert.deepEqual(moves([at(0, "a", false), at(0, "b"), at(0, "cd")]), ["cd to 1", "b to 2"]);
});

test("a new node gets only as many flows as the balance needs", () => {
  assert.deepEqual(moves([at(0, "a"), at(0, "b"), at(0, "c"), at(1, "d"), at(1, "e"), at(1, "f")]), [
    "a to 2",
    "d to 2",
  ]);
});

test("the flows of a failed node's slot do not move", () => {
  assert.deepEqual(moves([at(0, "a"), at(3, "b"), at(3, "c"), at(3, "d")]), []);
});

test("a flow does not move to a node that lacks its file", () => {
  assert.deepEqual(moves([at(0, "a"), at(0, "b"), at(0, "c")], "c"), ["c to 1"]);
});
