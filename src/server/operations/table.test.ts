import assert from "node:assert/strict";
import { test } from "node:test";
import { type OperationName, operationOf } from "./table.ts";

test("a node of 0.8.0 is not asked for an operation that it would log as a failure", () => {
  const names: readonly OperationName[] = [
    "accessCutOffs",
    "announceProblems",
    "clearLosses",
    "forgetSilentKey",
    "losses",
    "receivers",
    "removeChosenDeadLetters",
    "silentKeys",
    "withdrawMessages",
  ];
  assert.deepEqual(
    names.filter((name) => operationOf(name).isNew !== true),
    [],
  );
});
