import assert from "node:assert/strict";
import { test } from "node:test";
import { isClockOutlier, type PeerClock } from "./clock-skew.ts";

function clock(node: number, ahead: number, isInUse = false): PeerClock {
  return { node, ahead, isInUse };
}

test("the node with the wrong clock does not join and the others do, in any start order", () => {
  const minute = 60_000;
  // All start at once, and the first one is wrong.
  assert.equal(isClockOutlier(0, [clock(1, minute), clock(2, minute)]), true);
  assert.equal(isClockOutlier(1, [clock(0, -minute), clock(2, 10)]), false);
  // It is there already: the second one cannot know who is right, but with the third one it can.
  assert.equal(isClockOutlier(1, [clock(0, -minute, true)]), true);
  assert.equal(isClockOutlier(1, [clock(0, -minute, true), clock(2, 10)]), false);
  // Two start at once, and one of them has to.
  assert.deepEqual([isClockOutlier(0, [clock(1, minute)]), isClockOutlier(1, [clock(0, -minute)])], [false, true]);
  assert.equal(isClockOutlier(1, [clock(0, 2000, true)]), false);
});
