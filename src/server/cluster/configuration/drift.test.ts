import assert from "node:assert/strict";
import { test } from "node:test";
import type { FileReport, NodeReport } from "./document.ts";
import { driftIn } from "./drift.ts";

const file = { version: 1, digest: "a" };

function driftedNodes(document: string, ...files: readonly (FileReport | null)[]): string[] {
  const reports = files.map((each, node): [string, NodeReport] => [
    `${node}`,
    each === null ? {} : { [document]: each },
  ]);
  return driftIn(new Map(reports), new Map()).map(({ node }) => node);
}

test("serving the HTTP API on only some nodes is not drift", () => {
  for (const document of ["api-keys", "dashboard-users"]) {
    assert.deepEqual(driftedNodes(document, file, null, { version: 0, digest: "", failedVersion: 1 }), []);
  }
});

test("different or deleted API keys, and a node without access rules, are drift", () => {
  assert.deepEqual(driftedNodes("api-keys", file, { ...file, digest: "b" }, null), ["0", "1"]);
  assert.deepEqual(driftedNodes("api-keys", file, file, { ...file, digest: "" }), ["2"]);
  assert.deepEqual(driftedNodes("access", file, file, null), ["2"]);
});
