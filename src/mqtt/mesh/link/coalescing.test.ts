import assert from "node:assert/strict";
import { test } from "node:test";
import { Coalescing } from "./coalescing.ts";

/** Writes so many messages in a millisecond, each in a turn of its own; answers how many batches leave. */
function send(coalescing: Coalescing, now: number, messages: number): number {
  let batches = 0;
  for (let message = 0; message < messages; message++) {
    coalescing.wrote(now);
    if (coalescing.waits(now)) continue;
    coalescing.sent(now);
    batches++;
  }
  return batches;
}

test("a few messages are each sent immediately; many share one batch per millisecond", () => {
  const coalescing = new Coalescing();
  const batches = [10, 10, 100, 100, 100, 10, 10].map((messages, index) => send(coalescing, 100 + index, messages));
  assert.deepEqual(batches, [10, 10, 100, 1, 1, 1, 10]);
});

test("a sender that was busy and then idle sends immediately again", () => {
  const coalescing = new Coalescing();
  assert.deepEqual([send(coalescing, 100, 100), send(coalescing, 150, 10)], [100, 10]);
});
