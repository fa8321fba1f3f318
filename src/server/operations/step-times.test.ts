import assert from "node:assert/strict";
import { it } from "node:test";
import { ManualClock } from "../../foundation/base/mod.ts";
import { StepTimes } from "./step-times.ts";

it("the longest step of each kind is kept for a minute, and long steps are counted permanently", () => {
  const clock = new ManualClock();
  const times = new StepTimes(() => clock.now());
  const step = (name: string, milliseconds: number): void => times.time(name, () => clock.advance(milliseconds));
  for (const milliseconds of [2, 7, 4]) step("clients", milliseconds);
  assert.throws(() => times.time("watch", () => assert.fail("a step may fail")));
  assert.deepEqual(times.read(), { clients: { longest: 7, long: 1 }, watch: { longest: 0, long: 0 } });
  clock.advance(120_000);
  step("clients", 1);
  assert.deepEqual(times.read()["clients"], { longest: 1, long: 1 });
});
