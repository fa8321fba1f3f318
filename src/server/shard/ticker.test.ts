import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ManualClock, TimerWheel, type WheelEntry } from "../../foundation/base/mod.ts";
import { Turn } from "../../network/transport/mod.ts";
import { Ticker, tickMilliseconds } from "./ticker.ts";

/** A ticker with a real turn and wheel on a manual clock. */
class Loop {
  readonly clock = new ManualClock();
  readonly turn = new Turn(
    () => this.clock.now(),
    (run) => void this.clock.after(0, run),
  );
  readonly wheel = new TimerWheel(tickMilliseconds, 0, assert.ifError);
  /** The delay of each tick. */
  readonly ticks: number[] = [];
  readonly fired: number[] = [];
  isIdle = true;
  readonly ticker = new Ticker({
    clock: this.clock,
    wheel: this.wheel,
    turn: this.turn,
    beforeTimers: (_, late) => void this.ticks.push(late),
    afterTimers: () => {},
    isIdle: () => this.isIdle,
  });

  constructor() {
    this.turn.onEnd = () => this.ticker.endTurn();
  }

  /** Schedules a timer in a turn, as a client's packet does. */
  schedule(delay: number): void {
    const onWheel = (): void => void this.fired.push(this.clock.now());
    const entry: WheelEntry = { wheelNext: null, wheelPrevious: null, wheelSlot: -1, wheelDue: -1, onWheel };
    this.wheel.schedule(entry, this.turn.now + delay);
  }
}

describe("the ticks of a shard", () => {
  it("come once a second while the shard is idle", () => {
    const loop = new Loop();
    loop.clock.advance(200);
    loop.ticks.length = 0;
    loop.clock.advance(10_000);
    assert.equal(loop.ticks.length, 10);
  });

  it("come ten times a second while periodic work is pending", () => {
    const loop = new Loop();
    loop.isIdle = false;
    loop.clock.advance(10_000);
    assert.equal(loop.ticks.length, 100);
  });

  it("fire every timer in its own tick, whenever during a sleep it is scheduled", () => {
    for (let start = 1000; start < 2200; start += 70) {
      for (const delay of [1, 100, 250, 950, 1000, 1100, 5000, 60_000]) {
        const loop = new Loop();
        loop.clock.advance(start);
        loop.schedule(delay);
        loop.clock.advance(delay + 2000);
        const due = Math.ceil((start + delay) / tickMilliseconds) * tickMilliseconds;
        assert.deepEqual(loop.fired, [due], `${delay} ms after ${start}`);
      }
    }
  });

  it("measure a long turn that ends a sleep as a delay", () => {
    const loop = new Loop();
    loop.clock.advance(1250);
    loop.schedule(60_000);
    loop.clock.standStill(400);
    loop.clock.advance(0);
    assert.equal(loop.ticks.at(-1), 350);
  });

  it("leave time to read input before a timeout fires if the process was paused during a sleep", () => {
    for (const pause of [1000, 30_000]) {
      const loop = new Loop();
      loop.schedule(1000);
      loop.clock.advance(250);
      loop.clock.standStill(pause);
      loop.clock.advance(0);
      assert.deepEqual(loop.fired, []);
      loop.clock.advance(1100);
      assert.equal(loop.fired.length, 1);
    }
  });

  it("do not resume after a stop", () => {
    const loop = new Loop();
    loop.clock.advance(1250);
    loop.ticker.stop();
    loop.ticks.length = 0;
    loop.schedule(100);
    loop.clock.advance(5000);
    assert.deepEqual(loop.ticks, []);
  });
});
