import assert from "node:assert/strict";
import { it } from "node:test";
import { Overload } from "./overload.ts";

function samplesInOneMinute(activity: () => number): number {
  let samples = 0;
  const memoryUsed = (): number => ++samples;
  const overload = new Overload({ memoryBytesMax: 1000, delayMillisecondsMax: 0 }, { memoryUsed, activity });
  for (let tick = 0; tick < 600; tick++) overload.update(0);
  return samples;
}

it("a busy broker samples its memory once a second", () => {
  let received = 0;
  assert.equal(
    samplesInOneMinute(() => ++received),
    60,
  );
});

it("an idle broker stops sampling its memory", () => {
  assert.equal(
    samplesInOneMinute(() => 42),
    1,
  );
});
