import assert from "node:assert/strict";
import { test } from "node:test";
import { checkInstalled, checkRunningPatch } from "./etcd-upgrade.ts";

test("an upgrade is refused if it would pass through a patch from which etcd cannot be upgraded", () => {
  const node = { name: "a", server: 5, installed: ["3.5.26", "3.6.10", "3.7.0"] };
  checkInstalled(node, 6);
  assert.throws(() => checkInstalled(node, 7), /lacks etcd 3\.6\.11/);
});

test("a step of an upgrade is refused while a member runs a patch that is too old", () => {
  checkRunningPatch({ name: "a", server: 6, running: "3.6.11" });
  assert.throws(() => checkRunningPatch({ name: "a", server: 6, running: "3.6.9" }), /install 3\.6\.11/);
});
