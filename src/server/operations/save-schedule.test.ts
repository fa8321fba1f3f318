import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../foundation/base/mod.ts";
import { SaveSchedule } from "./save-schedule.ts";

/** Reports one loss per second, and returns the seconds of the writes. */
function writesFor(lossAt: (second: number) => "first" | "further" | null, failsUntil = 0): number[] {
  const clock = new ManualClock();
  const start = clock.now();
  const writes: number[] = [];
  const schedule = new SaveSchedule(clock, () => {
    const second = (clock.now() - start) / 1000;
    return second >= failsUntil && writes.push(second) > 0;
  });
  for (let second = 0; second < 300; second++) {
    const loss = lossAt(second);
    if (loss !== null) schedule.onLoss(loss);
    clock.advance(1000);
  }
  return writes;
}

test("a continuous loss is stored immediately, and then with a backoff up to a minute", () => {
  assert.deepEqual(
    writesFor((second) => (second === 0 ? "first" : "further")),
    [0, 2, 4, 8, 16, 32, 64, 124, 184, 244],
  );
});

test("a new entry does not wait for the backoff of another entry", () => {
  assert.ok(writesFor((second) => (second === 0 || second === 150 ? "first" : "further")).includes(150));
});

test("a loss after a quiet minute is stored after a second, and a quiet shard writes nothing", () => {
  assert.deepEqual(writesFor((second) => (second < 64 || second === 200 ? "further" : null)).slice(-2), [123, 201]);
});

test("a loss during a failure of the store is stored after the failure", () => {
  assert.deepEqual(
    writesFor((second) => (second === 0 ? "first" : null), 100),
    [100],
  );
});
