import assert from "node:assert/strict";
import { test } from "node:test";
import { SendWindow } from "./send-window.ts";

/** Keeps the window full on a link with a round trip of 300 ms, and returns the time afterwards. */
function saturate(window: SendWindow, bytesPerMillisecond: number, start: number): number {
  let now = start;
  for (let trip = 0; trip < 30; trip++)
    window.acknowledged(window.bytes, now, (now += Math.max(300, window.bytes / bytesPerMillisecond)));
  return now;
}

test("the window follows the bandwidth of a distant link, with a queue of 100 ms", () => {
  const window = new SendWindow();
  const now = saturate(window, 100_000, 0);
  assert.equal(Math.round(window.bytes / 100_000), 400);
  saturate(window, 2500, now);
  assert.equal(Math.round(window.bytes / 2500), 400);
});

test("an idle link is no longer saturated, and starts again with the smallest window", () => {
  const window = new SendWindow();
  const now = saturate(window, 100_000, 0);
  assert.ok(window.saturatedSince < now);
  window.acknowledged(20, now + 1000, now + 1300);
  assert.deepEqual([window.bytes, window.saturatedSince], [new SendWindow().bytes, Infinity]);
});
