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

test("a continuous loss is stored immediately, and then every second", () => {
  assert.deepEqual(
    writesFor((second) => (second === 0 ? "first" : "further")),
    [0, ...Array.from({ length: 299 }, (_, index) => index + 2)],
  );
});

test("a single further loss is stored after a second, and a quiet shard writes nothing", () => {
  assert.deepEqual(
    writesFor((second) => (second === 200 ? "further" : null)),
    [201],
  );
});

test("a loss during a failure of the store is stored after the failure", () => {
  assert.deepEqual(
    writesFor((second) => (second === 0 ? "first" : null), 100),
    [100],
  );
});

test("a new entry does not wait for the pending count of another entry", () => {
  const clock = new ManualClock();
  let writes = 0;
  const schedule = new SaveSchedule(clock, () => ++writes > 0);
  schedule.onLoss("further");
  schedule.onLoss("first");
  clock.advance(500);
  assert.equal(writes, 1);
});
