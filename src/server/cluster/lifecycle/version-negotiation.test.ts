import assert from "node:assert/strict";
import { test } from "node:test";
import { admit, raise } from "./version-negotiation.ts";

const older = { wire: { min: 5, max: 5 }, log: { min: 1, max: 1 } };
const newer = { wire: { min: 5, max: 6 }, log: { min: 1, max: 2 } };
const names = ["a", "b"];

test("the versions are raised once every member supports the next", () => {
  const members = { a: newer, b: newer };
  assert.deepEqual(raise({ wire: 5, log: 1, members }, names, [newer]), { wire: 6, log: 2, members });
});

test("a stopped member, a member that never joined and a running old node each prevent a raise", () => {
  assert.equal(raise({ wire: 5, log: 1, members: { a: newer, b: older } }, names, [newer]), null);
  assert.equal(raise({ wire: 5, log: 1, members: { a: newer } }, names, [newer]), null);
  assert.equal(raise({ wire: 5, log: 1, members: { a: newer, b: newer } }, names, [newer, older]), null);
});

test("a removed member does not prevent a raise", () => {
  const raised = raise({ wire: 5, log: 1, members: { a: newer, b: older } }, ["a"], [newer]);
  assert.deepEqual(raised, { wire: 6, log: 2, members: { a: newer } });
});

test("a node outside the range is refused with the cause and the remedy", () => {
  assert.deepEqual(admit({ wire: 6, log: 1, members: {} }, { name: "a", supported: older, running: [newer] }), {
    ok: false,
    error: "the cluster uses wire version 6, but this node supports 5; upgrade this node",
  });
  const early = admit({ wire: 4, log: 1, members: {} }, { name: "a", supported: newer, running: [newer] });
  assert.match(early.ok ? "" : early.error, /supports 5 to 6; first upgrade all nodes .* wire versions 4 and 5/);
});

test("after a full stop, the wire version may change, but the log version may not decrease", () => {
  const candidate = { name: "a", supported: older, running: [] };
  assert.deepEqual(admit({ wire: 6, log: 1, members: {} }, candidate), {
    ok: true,
    versions: { wire: 5, log: 1, members: { a: older } },
  });
  assert.equal(admit({ wire: 6, log: 2, members: {} }, candidate).ok, false);
});

test("a node raises a log version that it no longer writes, unless a running node cannot follow", () => {
  const supported = { wire: older.wire, log: { min: 2, max: 2 } };
  const cluster = { wire: 5, log: 1, members: { b: older } };
  const raised = { ok: true, versions: { wire: 5, log: 2, members: { a: supported, b: older } } };
  assert.deepEqual(admit(cluster, { name: "a", supported, running: [] }), raised);
  assert.deepEqual(admit(cluster, { name: "a", supported, running: [newer] }), raised);
  assert.equal(admit(cluster, { name: "a", supported, running: [newer, older] }).ok, false);
});
