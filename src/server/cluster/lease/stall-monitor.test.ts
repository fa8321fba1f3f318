import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { type Liveness, StallMonitor } from "./stall-monitor.ts";

/** The verdicts for each second of a stall in which the thread gets this share of a core. */
function verdicts(share: number, seconds: number): Liveness[] {
  const clock = new ManualClock();
  const monitor = new StallMonitor(clock, () => ({ cpuMilliseconds: clock.now() * share, isRunnable: false }), 3000);
  assert.equal(monitor.check(), "responsive");
  return Array.from({ length: seconds }, () => {
    clock.advance(1000);
    return monitor.check();
  });
}

test("a blocked thread counts as hung at the first check", () => {
  assert.deepEqual(verdicts(0, 1), ["hung"]);
});

test("a spinning thread counts as hung once it has used the CPU limit", () => {
  assert.equal(verdicts(1, 40).indexOf("hung"), 3);
});

test("a thread on a fifth of a core gets five times as long", () => {
  assert.equal(verdicts(0.2, 40).indexOf("hung"), 15);
});

test("a starved thread counts as hung after ten times the CPU limit", () => {
  assert.equal(verdicts(0.001, 40).indexOf("hung"), 30);
});
