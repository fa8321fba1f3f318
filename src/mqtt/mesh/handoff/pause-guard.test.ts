import assert from "node:assert/strict";
import { test } from "node:test";
import { type Loop, ManualClock, nextTurn } from "../../../foundation/base/mod.ts";
import { PauseGuard } from "./pause-guard.ts";

function tickingGuard() {
  const clock = new ManualClock();
  const roundTrips: (() => void)[] = [];
  const guard = new PauseGuard({
    loop: { now: () => clock.now(), wake: () => {} } as Loop,
    roundTrip: () => new Promise((resolve) => void roundTrips.push(resolve)),
  });
  guard.onTick();
  return { clock, roundTrips, guard };
}

test("a shard that is paused again while it catches up waits for a second round trip", async () => {
  const { clock, roundTrips, guard } = tickingGuard();
  let hasCaughtUp = false;
  clock.advance(1000);
  void guard.caughtUp()?.then(() => (hasCaughtUp = true));
  clock.advance(1000);
  guard.onTick();
  const states = [];
  for (const complete of roundTrips) {
    complete();
    await nextTurn();
    states.push(hasCaughtUp);
  }
  assert.deepEqual(states, [false, true]);
  assert.equal(guard.caughtUp(), null);
});

test("only the batches of a shard that was silent count as late, and only for a short time", () => {
  const { clock, guard } = tickingGuard();
  const silent = { heardAt: Infinity, lateUntil: -Infinity };
  const steady = { ...silent };
  const tick = (times: number, ...shards: (typeof silent)[]): void => {
    for (let count = 0; count < times; count++) {
      clock.advance(100);
      guard.onTick();
      for (const shard of shards) guard.heard(shard);
    }
  };
  tick(1, silent, steady);
  tick(5, steady);
  tick(1, silent, steady);
  assert.deepEqual([guard.isLate(silent), guard.isLate(steady)], [true, false]);
  tick(3, silent, steady);
  assert.equal(guard.isLate(silent), false);
});
