import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { ClockOffset } from "./clock-offset.ts";

test("a delayed sample does not make a clock look slow, and a corrected clock counts as correct", () => {
  const clock = new ManualClock();
  const offset = new ClockOffset(clock);
  assert.equal(offset.ahead, null);
  for (const late of [0, 3000, 20, 700]) {
    offset.note(clock.wallTime() + 60_000 - late);
    clock.advance(1000);
  }
  assert.equal(offset.ahead, 60_000);
  for (let second = 0; second < 12; second++) {
    offset.note(clock.wallTime() - 5);
    clock.advance(1000);
  }
  assert.equal(offset.ahead, -5);
});
