import assert from "node:assert/strict";
import { test } from "node:test";
import { allowsSingleCopy, compactionRevision, type ReplicaPosition, roomBytes } from "./retention-policy.ts";

const withinBudget = { quotaBytes: 800, fileBytes: 200, usedBytes: 200, hasAlarm: false };
const overBudget = { ...withinBudget, usedBytes: 201 };
const running = (flushed: number): ReplicaPosition => ({ flushed, isRunning: true });
const stopped = (flushed: number): ReplicaPosition => ({ flushed, isRunning: false });

test("the log is retained for a stopped node within the budget", () => {
  assert.equal(compactionRevision([running(90), running(80), stopped(10)], withinBudget), 10);
});

test("a stopped node does not hold the log beyond the budget", () => {
  assert.equal(compactionRevision([running(90), running(80), stopped(10)], overBudget), 80);
});

test("a running node holds the log however far it lags", () => {
  assert.equal(compactionRevision([running(90), running(80), running(10)], overBudget), 10);
});

test("the log is never compacted past a majority of the storage nodes", () => {
  assert.equal(compactionRevision([running(90), stopped(20), stopped(10)], overBudget), 20);
  assert.equal(compactionRevision([running(90), stopped(10)], overBudget), 10);
  assert.equal(compactionRevision([running(90), running(80), stopped(20), stopped(10)], overBudget), 20);
});

test("appends stop at half of the quota, and during the alarm", () => {
  assert.equal(roomBytes({ ...withinBudget, usedBytes: 400 }), 0);
  assert.equal(roomBytes({ ...withinBudget, hasAlarm: true }), 0);
});

test("the log is retained for a stopped node while it is smaller than the store and a quarter of the quota", () => {
  const revisionAt = (usedBytes: number, storeBytes: number): number =>
    compactionRevision(
      [running(90), running(80), stopped(10)],
      { ...withinBudget, quotaBytes: 8e9, usedBytes },
      storeBytes,
    );
  assert.deepEqual([revisionAt(1e9, 2e9), revisionAt(1e9, 5e8), revisionAt(3e9, 9e9)], [10, 80, 80]);
});

test("with a single copy, the log is compacted to the running node, but only beyond the budget", () => {
  assert.equal(compactionRevision([running(90), stopped(10)], overBudget, 0, 1), 90);
  assert.equal(compactionRevision([running(90), stopped(10)], withinBudget, 0, 1), 10);
  assert.equal(compactionRevision([stopped(90), running(10)], overBudget, 0, 1), 10);
});

test("a witness layout of an earlier release keeps two copies until the setting allows a single copy", () => {
  const witness = { name: "w", etcdVersions: [] };
  assert.deepEqual([allowsSingleCopy(null, { witness }), allowsSingleCopy(true, { witness })], [false, true]);
});
