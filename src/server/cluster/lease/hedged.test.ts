import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { hedged } from "./hedged.ts";

test("an attempt that hangs does not delay the next attempt until its timeout", async () => {
  const clock = new ManualClock();
  const attempt = (number: number): Promise<number> => (number === 0 ? new Promise(() => {}) : Promise.resolve(number));
  const result = hedged(attempt, { clock, attemptsMax: 3, delayMilliseconds: 100 });
  clock.advance(100);
  assert.equal(await result, 1);
});

test("the call fails when all attempts have failed", async () => {
  const hedging = { clock: new ManualClock(), attemptsMax: 3, delayMilliseconds: 100 };
  await assert.rejects(
    hedged(() => Promise.reject(new Error("down")), hedging),
    AggregateError,
  );
});
