import assert from "node:assert/strict";
import { it } from "node:test";
import { ManualClock, SeededRandom } from "../base/mod.ts";
import { backoffMilliseconds, RestartBackoff } from "./backoff.ts";

const range = [100, 1000] as const;

function jittered(attempt: number): number[] {
  const random = new SeededRandom(1);
  return Array.from({ length: 5000 }, () => backoffMilliseconds(attempt, range, random));
}

it("the delay doubles from the minimum to the maximum, and stays there", () => {
  const delays = [0, 1, 2, 3, 4, 5000].map((attempt) => backoffMilliseconds(attempt, range));
  assert.deepEqual(delays, [100, 200, 400, 800, 1000, 1000]);
});

it("jitter shortens a delay by up to a quarter, and stays within the range", () => {
  const bounds = [0, 2, 5000].map(jittered).map((delays) => `${Math.min(...delays)}-${Math.max(...delays)}`);
  assert.deepEqual(bounds, ["100-100", "300-400", "750-1000"]);
});

it("the same seed gives the same delays", () => {
  assert.deepEqual(jittered(3), jittered(3));
});

it("the first crash restarts immediately, and later crashes back off to at most 30 seconds", () => {
  const clock = new ManualClock();
  const pauses = new RestartBackoff(clock);
  const lasted = Array.from({ length: 9 }, () => {
    const pause = pauses.next();
    clock.advance(pause + 1000);
    return pause / 1000;
  });
  assert.deepEqual(lasted, [0, 1, 2, 4, 8, 16, 30, 30, 30]);
});

it("a crash after a quiet time counts as the first", () => {
  const clock = new ManualClock();
  const pauses = new RestartBackoff(clock);
  assert.deepEqual([pauses.next(), pauses.next()], [0, 1000]);
  clock.advance(31_001);
  assert.equal(pauses.next(), 0);
});
