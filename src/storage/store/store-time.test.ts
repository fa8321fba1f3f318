import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Clock, ManualClock } from "../../foundation/base/mod.ts";
import { StoreTime } from "./store-time.ts";

const year2026 = 1_780_000_000_000;
const hour = 3_600_000;

/** A machine that was switched on at some time by its clock, and knows how long it has run. */
function machine(boot: string, wall: number, uptime = 0): ManualClock & Clock {
  const clock = new ManualClock(wall);
  return Object.assign(clock, { uptime: () => ({ boot, milliseconds: uptime + clock.now() }) });
}

/** How much time the store believes to have passed from the end of one run to the begin of the next. */
function passed(before: Clock, now: Clock): number {
  const earlier = new StoreTime(before);
  const mark = earlier.mark();
  const time = new StoreTime(now);
  time.resume(mark);
  return time.now() - earlier.now();
}

/** Boots a machine with each clock reading in turn, and returns the store times. Both are hours after the first run. */
function hoursAtBoots(readings: readonly number[]): number[] {
  let time = new StoreTime(machine("first", year2026));
  return readings.map((hours) => {
    const mark = time.mark();
    time = new StoreTime(machine(`boot ${hours}`, year2026 + hours * hour));
    time.resume(mark);
    return (time.now() - year2026) / hour;
  });
}

describe("the time of the store", () => {
  it("advances by the wall clock while the broker is down", () => {
    assert.equal(passed(new ManualClock(year2026), new ManualClock(year2026 + hour)), hour);
    assert.equal(passed(machine("a", year2026), machine("b", year2026 + hour)), hour);
  });

  it("advances steadily if the wall clock is set while the broker runs", () => {
    const clock = new ManualClock(0);
    const time = new StoreTime(clock);
    const [before, mark] = [time.now(), time.mark()];
    clock.advance(1000);
    assert.equal(time.hasJumpedSince(mark), false);
    clock.setWallTime(year2026);
    assert.equal(time.now(), before + 1000);
    assert.equal(time.hasJumpedSince(mark), true);
  });

  it("follows the uptime of a machine that has not rebooted, however its clock was set meanwhile", () => {
    assert.equal(passed(machine("a", 1000, 5000), machine("a", year2026, 5000 + hour)), hour);
    assert.equal(passed(machine("a", year2026, 5000), machine("a", 1000, 5000 + hour)), hour);
  });

  it("gives a stored moment one time of the wall clock, whenever and in whichever run it is asked", () => {
    // As in a machine, the wall clock has whole milliseconds, which begin at moments of their own.
    const machineAt = (wall: number): Clock & { passed: number } => {
      const clock: Clock & { passed: number } = {
        passed: 0,
        now: () => clock.passed,
        wallTime: () => Math.floor(wall + clock.passed),
        after: () => ({ cancel: () => {} }),
      };
      return clock;
    };
    const clock = machineAt(year2026 + 0.4);
    const time = new StoreTime(clock);
    const times = new Set<number>();
    for (clock.passed = 10.25; clock.passed < 20; clock.passed += 0.3) times.add(Math.floor(time.wallOf(10.25)));
    const later = new StoreTime(machineAt(year2026 + hour + 0.9));
    later.resume(time.mark());
    times.add(Math.floor(later.wallOf(later.monotonicOf(Math.floor(time.storedOf(10.25))))));
    assert.deepEqual([...times], [year2026 + 10]);
  });

  it("stands still while the elapsed time is unknown", () => {
    assert.equal(passed(machine("a", 1000), machine("b", year2026)), 0);
    assert.equal(passed(machine("a", year2026), machine("b", year2026 - hour)), 0);
  });

  it("counts a night without power", () => {
    assert.equal(passed(machine("a", year2026), machine("b", year2026 + 12 * hour)), 12 * hour);
  });

  it("counts seven days at most, unless the clock is synchronized", () => {
    const later = machine("b", year2026 + 1000 * hour);
    assert.equal(passed(machine("a", year2026), later), 7 * 24 * hour);
    assert.equal(passed(machine("a", year2026), Object.assign(later, { isSynchronized: () => true })), 1000 * hour);
  });

  it("does not count the correction of a clock that was behind", () => {
    for (const behind of [0.5, 20, 1500]) assert.deepEqual(hoursAtBoots([-behind, 2]), [0, 2]);
  });

  it("counts the nights after a boot in the future", () => {
    assert.deepEqual(hoursAtBoots([1500, 1, 13]), [168, 168, 180]);
  });

  it("keeps a difference of less than a millisecond to a confirmed clock, so that exported times are exact", () => {
    const time = new StoreTime(machine("b", year2026 + 1000 * hour));
    time.resume({ ...new StoreTime(machine("a", year2026)).mark(), stored: year2026 + 0.75 });
    time.confirmClock();
    assert.equal(time.ahead, 0.75);
  });

  it("keeps the wall clock times from before and after each reboot that it has not counted", () => {
    let time = new StoreTime(machine("first", year2026));
    const moments: [stored: number, wall: number][] = [];
    for (const hours of [12, 1500, 13, -1500, 14]) {
      const clock = machine(`boot ${hours}`, year2026 + hours * hour);
      const mark = time.mark();
      time = new StoreTime(clock);
      time.resume(mark);
      clock.advance(1);
      moments.push([time.now(), clock.wallTime()]);
      clock.advance(1000);
    }
    for (const [stored, wall] of moments) {
      assert.equal(time.wallOf(time.monotonicOf(stored)), wall);
      assert.equal(time.wallOf(time.monotonicOfWall(wall)), wall);
    }
  });

  it("catches up with a confirmed clock, and does not overtake it if the clock was wrong before", () => {
    for (const error of [0, -1000 * hour]) {
      const before = machine("a", year2026);
      const earlier = new StoreTime(before);
      before.setWallTime(year2026 + error);
      const time = new StoreTime(machine("b", year2026 + 12 * hour));
      time.resume(earlier.mark(), "replica");
      time.confirmClock();
      assert.deepEqual([time.now(), time.gaps], [year2026 + 12 * hour, []]);
    }
  });
});

describe("a clock that is set after a reboot", () => {
  function reboot(hours: number) {
    const clock = Object.assign(machine("b", year2026 + hours * hour), { isSynchronized: (): boolean => false });
    const time = new StoreTime(clock);
    time.resume(new StoreTime(machine("a", year2026)).mark());
    /** Returns the age in hours of a message from just before the reboot. */
    const step = (stepHours: number): number => {
      clock.setWallTime(clock.wallTime() + stepHours * hour);
      time.countLateDowntime();
      return (clock.now() - time.monotonicOf(year2026 - 1) - 1) / hour;
    };
    return { clock, time, step };
  }

  it("counts the outage, and not the time by which the clock was behind", () => {
    for (const behind of [0, 0.5, year2026 / hour]) assert.equal(Math.round(reboot(-behind).step(behind + 2)), 2);
  });

  it("counts seven days at most until the clock is synchronized, and no later step", () => {
    const { clock, step } = reboot(0);
    assert.equal(step(1000), 168);
    clock.isSynchronized = () => true;
    assert.deepEqual([step(0), step(50)], [1000, 1000]);
  });

  it("ignores an unconfirmed step after the first day", () => {
    const { clock, step } = reboot(0);
    clock.advance(25 * hour);
    assert.equal(step(1000), 25);
  });

  it("counts a step while the broker restarts, except for what was stored since the boot", () => {
    const { clock, time } = reboot(0);
    clock.advance(hour);
    const mark = time.mark();
    clock.setWallTime(year2026 + 3 * hour);
    const next = new StoreTime(clock);
    next.resume(mark);
    const ages = [year2026 - hour, mark.stored].map((stored) => (clock.now() - next.monotonicOf(stored)) / hour);
    assert.deepEqual(ages, [4, 0]);
  });
});
