// A row is never replaced by a row from fewer readings, and no reading counts twice.
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { nextTurn } from "../../../foundation/base/mod.ts";
import { upsertOf, WindowedFlow } from "../../../../test/fixtures/flow/windowed-flow.ts";
import type { StepDefinition, WindowDefinition } from "../definition/flow-definition.ts";
import { deletedTenantMarker } from "../steps/decode-step.ts";
import { FlowSteps } from "../steps/flow-steps.ts";
import { QueueMove } from "./queue-move.ts";
import { appendRecord } from "./stored-births.ts";

/** Each reading is its own time, in seconds since 1970. */
const timed = (window: WindowDefinition = {}): StepDefinition[] => [
  { time: { from: "payload", unit: "s" } },
  { window: { seconds: 60, ...window } },
];

const range = (length: number, first = 0, step = 1): number[] => Array.from({ length }, (_, at) => first + at * step);

/** Sends each reading when its time has come. */
async function sendLive(setup: WindowedFlow, count: number, seconds: number): Promise<void> {
  for (let left = count; left > 0; left--) {
    await setup.send([setup.now]);
    await setup.broker.advance(seconds);
  }
}

const untilNextMinute = (setup: WindowedFlow): Promise<void> => setup.wait(60 - (setup.now % 60));

describe("within the horizon", () => {
  for (const [order, arrange] of [
    ["oldest first", (backlog: number[]) => backlog],
    ["newest first", (backlog: number[]) => backlog.toReversed()],
  ] as const) {
    it(`no outage loses a reading if live data precedes its backlog, ${order}`, async () => {
      for (const begin of range(12, 60, 5)) {
        await using setup = new WindowedFlow(timed(), "size(window)");
        const all = range(48, 0, 5);
        const backlog = all.filter((time) => time >= begin && time < begin + 30);
        const later = all.filter((time) => time >= begin + 30);
        await setup.send(all.filter((time) => time < begin));
        await setup.wait(30);
        await setup.send([...later.slice(0, 3), ...arrange(backlog), ...later.slice(3)]);
        await setup.wait(70);
        assert.deepEqual([setup.upserted, setup.flow.read().late], [[12, 12, 12, 12], 0], `outage at ${begin}`);
      }
    });
  }

  it("a reading that reaches the queue after its window by arrival has closed completes the row", async () => {
    await using setup = new WindowedFlow([{ window: { seconds: 10 } }], "size(window)");
    const { clock } = setup.broker;
    await untilNextMinute(setup);
    await setup.send(range(13));
    await setup.wait(20);
    // The readings have the arrival of a publish that waited for 15 s.
    clock.setWallTime(clock.wallTime() - 15_000);
    await setup.send(range(6));
    clock.setWallTime(clock.wallTime() + 15_000);
    await setup.wait(20);
    assert.deepEqual([setup.upserted, setup.flow.read().late], [[19], 0]);
  });

  it("a backlog between live readings gives one correction", async () => {
    await using setup = new WindowedFlow(timed(), "size(window)");
    await setup.send([0, 60, 130, ...range(20).flatMap((index) => [61 + index, 131 + index])]);
    await setup.wait(7);
    assert.deepEqual(setup.results, [1, 1, 21]);
  });

  for (const [kind, time, resent] of [
    ["the device's time", [{ time: { from: "item.time", unit: "s" } }], {}],
    ["arrival", [], { max_resent_readings: 100 }],
  ] as const) {
    it(`a resent batch counts once in windows by ${kind}, also at other positions and after a restart`, async () => {
      const window = { seconds: 60, id: "item.id", value: "item.value", ...resent };
      const steps = [{ for_each: "payload" }, ...time, { window }];
      await using setup = new WindowedFlow(steps, "size(window)");
      const batch = (first: number) => range(60, first).map((id) => ({ id, time: id, value: 1 }));
      await setup.send([batch(0), batch(0)]);
      await setup.wait(130);
      setup.edit(steps, "size(window)");
      await setup.send([batch(30)]);
      await setup.wait(130);
      assert.deepEqual([setup.upserted, setup.flow.read().late], [[60, 30], 0]);
    });
  }

  it("equal parts of one message, and a counter that wraps around, are no copies", async () => {
    const window = { seconds: 3600, id: "item.seq", value: "item.on" };
    await using setup = new WindowedFlow([{ for_each: "payload" }, { window }], "size(window)");
    const readings = range(100).map((uptime) => ({ seq: uptime % 40, uptime, on: true }));
    await setup.send(readings.map((reading) => [reading, reading]));
    await setup.broker.advance(3700);
    await setup.wait(2);
    assert.deepEqual(setup.results, [200]);
  });

  it("the retry of a rejected result does not replace its correction", async () => {
    await using setup = new WindowedFlow(timed());
    setup.rejects = () => true;
    await setup.send([1, 70, 130]);
    setup.rejects = () => false;
    await setup.send([2]);
    await setup.wait(70);
    await setup.edit(timed()).retryDeadLetters(2);
    await setup.wait(0);
    assert.deepEqual([setup.upserted.join(" "), setup.flow.read().deadLetters], ["1,2 70 130", 0]);
  });

  it("a correction replaces its first result in a further time window", async () => {
    const steps = [...timed(), { window: { seconds: 180, value: "size(window)" } }];
    await using setup = new WindowedFlow(steps);
    await setup.send([1, 70, 130]);
    await setup.send([71]);
    await setup.wait(300);
    setup.edit(steps);
    await setup.send([2, 3]);
    await setup.wait(300);
    assert.deepEqual([setup.upserted, setup.flow.read().late], [[[3, 2, 1]], 0]);
  });

  it("a correction is late for a further window with a length", async () => {
    await using setup = new WindowedFlow([...timed(), { window: { length: 2, value: "window[0]" } }]);
    await setup.send([1, 70, 130, 2]);
    await setup.wait(70);
    assert.deepEqual([setup.results.join(" "), setup.flow.read().late], ["1,70 70,130", 1]);
  });
});

describe("an id", () => {
  for (const window of [{ seconds: 60 }, { seconds: 3600 }, { length: 1 }]) {
    const stepsWith = (more: WindowDefinition = {}): StepDefinition[] => [
      { window: { ...window, id: "payload.seq", value: "payload.on", ...more } },
    ];
    const countIn = async (setup: WindowedFlow): Promise<number> => {
      await setup.broker.advance(2 * (window.seconds ?? 0) + 10);
      await setup.wait(2);
      return (setup.results as number[]).reduce((sum, size) => sum + size, 0);
    };

    for (const period of [16, 256]) {
      it(`from a counter that wraps after ${period} skips no equal reading in ${JSON.stringify(window)}`, async () => {
        await using setup = new WindowedFlow(stepsWith(), "size(window)");
        await setup.send(range(period + 40).map((count) => ({ seq: count % period, on: true })));
        assert.deepEqual([await countIn(setup), setup.flow.read().hasUnusedId], [period + 40, true]);
      });
    }

    for (const [size, kind, steps] of [
      [230, "with a device time", [{ time: { from: "payload.seq", unit: "ms" } }, ...stepsWith()]],
      [60, "with max_resent_readings", stepsWith({ max_resent_readings: 60 })],
      [256, "with max_resent_readings", stepsWith({ max_resent_readings: 256 })],
      [600, "with max_resent_readings", stepsWith({ max_resent_readings: 1000 })],
    ] as const) {
      it(`skips and counts a resent batch of ${size} ${kind} after a restart in ${JSON.stringify(window)}`, async () => {
        await using setup = new WindowedFlow(steps, "size(window)");
        const batch = range(size).map((seq) => ({ seq, on: true }));
        await setup.send(batch);
        setup.edit(steps, "size(window)");
        await setup.send([...batch, { seq: size, on: true }]);
        assert.deepEqual([await countIn(setup), setup.flow.read().duplicates], [size + 1, size]);
      });
    }
  }

  it("from a counter of four bits skips no equal reading with a smaller max_resent_readings", async () => {
    await using setup = new WindowedFlow([{ window: { length: 1, id: "payload", max_resent_readings: 15 } }]);
    await setup.send(range(40).map((count) => count % 16));
    assert.equal(setup.results.length, 40);
  });

  it("from a counter that restarts every hour skips no reading in a window with a length", async () => {
    await using setup = new WindowedFlow([{ window: { length: 1, id: "payload" } }]);
    for (const seq of range(120)) {
      await setup.send([seq % 60]);
      await setup.broker.advance(60);
    }
    assert.equal(setup.results.length, 120);
  });
});

describe("beyond the horizon", () => {
  for (const [horizon, minutes, expected] of [
    [{}, 16, [3, 0]],
    [{}, 19, [2, 1]],
    [{ max_lateness_seconds: 120 }, 6, [2, 1]],
  ] as const) {
    it(`${JSON.stringify(horizon)} decides whether the second of ${minutes} minutes takes a reading`, async () => {
      await using setup = new WindowedFlow(timed(horizon), "size(window)");
      await untilNextMinute(setup);
      const start = setup.now;
      await sendLive(setup, 2 * minutes, 30);
      await setup.send([start + 61]);
      await setup.wait(10);
      assert.deepEqual([setup.upserted[1], setup.flow.read().late], expected);
    });
  }

  it("a horizon that is shorter than the period begins when the window closes", async () => {
    await using setup = new WindowedFlow(timed({ max_lateness_seconds: 10 }), "size(window)");
    await untilNextMinute(setup);
    const start = setup.now;
    await sendLive(setup, 26, 5);
    await setup.send([start + 61]);
    await sendLive(setup, 6, 5);
    await setup.send([start + 62]);
    assert.deepEqual([setup.upserted, setup.flow.read().late], [[12, 13], 1]);
  });

  for (const gaps of [9, 300]) {
    it(`a resent reading leaves its row alone after ${gaps} gaps`, async () => {
      await using setup = new WindowedFlow(timed(), "size(window)");
      await setup.send([...range(6), ...range(gaps + 3, 600, 600)]);
      await setup.wait(70);
      await setup.broker.advance(1000);
      await setup.send([3]);
      await setup.wait(70);
      const { late, deadLetters } = setup.flow.read();
      assert.deepEqual([setup.upserted[0], late, deadLetters], [6, 1, 1]);
    });
  }

  it("a backlog completes both ends of an outage of three days, also if it follows an hour of live data", async () => {
    await using setup = new WindowedFlow(timed(), "size(window)");
    await untilNextMinute(setup);
    const start = setup.now;
    await sendLive(setup, 3, 30);
    await setup.broker.advance(3 * 86_400);
    const end = setup.now;
    await sendLive(setup, 121, 30);
    await setup.send([start + 90, start + 120, start + 150, end - 30]);
    await setup.wait(70);
    assert.deepEqual([setup.upserted, setup.flow.read().late], [Array(64).fill(2), 0]);
  });

  it("a key that was idle for too long keeps its rows, and gets new rows", async () => {
    await using setup = new WindowedFlow(timed());
    await setup.send([1, 2]);
    await setup.broker.advance(8 * 86_400);
    await setup.send([0], "b");
    setup.edit(timed());
    await setup.send([3, 70]);
    await setup.wait(70);
    assert.deepEqual([setup.upserted.join(" "), setup.flow.read().late], ["1,2 0 70", 1]);
  });
});

describe("max_bytes", () => {
  it("is given to open windows first", async () => {
    await using setup = new WindowedFlow(timed({ max_bytes: 10_000 }), "size(window)");
    for (const time of range(40, 0, 30)) for (const key of range(10)) await setup.send([time], `${key}`);
    await setup.wait(70);
    const { late, neededWindowBytes } = setup.flow.read();
    assert.deepEqual([setup.results, late, neededWindowBytes], [Array(200).fill(2), 0, undefined]);
  });

  const evicting = (more: WindowDefinition = {}): StepDefinition[] => [
    { for_each: "payload" },
    { decode: "json" },
    { time: { from: "payload[1]", unit: "s" } },
    { window: { seconds: 60, key: "payload[0]", value: "payload[1]", max_bytes: 10_000, ...more } },
  ];

  /** Key 0 sends two readings, is evicted, and sends more. Returns its rows, and the number of late readings. */
  async function evict(setup: WindowedFlow, keys: number, more: readonly number[]): Promise<unknown[]> {
    const ofKey0 = (times: readonly number[]) => times.map((time) => [0, time]);
    await setup.send([[...ofKey0([1, 2]), ...range(keys, 1).map((key) => [key, 70])], ofKey0(more)]);
    await setup.wait(70);
    const rows = (setup.results as [number, string, number[]][]).filter(([key]) => key === 0);
    return [...rows.map(([, at, window]) => `${at.slice(17)} ${window.join()}`), setup.flow.read().late];
  }

  it("makes dead letters of the further readings of an evicted window, instead of replacing its row", async () => {
    await using setup = new WindowedFlow(evicting(), "[key, at, window]");
    assert.deepEqual([await evict(setup, 40, [0, 3]), setup.flow.read().deadLetters], [["00.000Z 1,2", 2], 2]);
  });

  it("does not append the copy of an evicted reading", async () => {
    await using setup = new WindowedFlow(evicting({ id: "payload[1]" }), "[key, at, window]", { replacesRows: false });
    assert.deepEqual(await evict(setup, 40, [2, 3]), ["00.000Z 1,2", "00.000Z 3", 1]);
  });

  it("keeps running totals in place of the readings, also across a restart", async () => {
    const steps = timed({ seconds: 86_400, max_bytes: 10_000 });
    const totals = "[size(window), sum(window), min(window), max(window), mean(window)]";
    await using setup = new WindowedFlow(steps, totals);
    for (const first of range(4, 0, 300)) {
      for (const key of range(5)) await setup.send(range(300, first), `${key}`);
      setup.edit(steps, totals);
    }
    for (const key of range(5)) await setup.send([86_410], `${key}`);
    assert.deepEqual(
      [setup.results, setup.flow.read().deadLetters],
      [Array(5).fill([1200, 719_400, 0, 1199, 599.5]), 0],
    );
  });

  it("starts an evicted window again for a sink that appends", async () => {
    await using setup = new WindowedFlow(evicting(), "[key, at, window]", { replacesRows: false });
    assert.deepEqual(await evict(setup, 40, [0, 3]), ["00.000Z 1,2", "00.000Z 0,3", 0]);
  });

  describe("with more corrections than it can record", () => {
    const steps = evicting({ max_bytes: 8_000_000 });

    async function correctOtherKeys(setup: WindowedFlow): Promise<void> {
      for (const time of [1, 2]) {
        await setup.send([range(3000, 2).map((key) => [key, time])]);
        await setup.wait(70);
      }
    }

    const rowsOf = ({ results }: WindowedFlow): string[] => results.map(String).filter((row) => /^[01],/.test(row));

    it("retries a result that is current, but not a result that was corrected", async () => {
      await using setup = new WindowedFlow(steps, "[key, window]");
      setup.rejects = () => true;
      await setup.send([[0, 1].map((key) => [key, 1])]);
      await setup.wait(70);
      setup.rejects = () => false;
      await setup.send([[[0, 2]]]);
      await setup.wait(70);
      await correctOtherKeys(setup);
      await setup.edit(steps, "[key, window]").retryDeadLetters(2);
      await setup.wait(0);
      assert.deepEqual([rowsOf(setup), setup.flow.read().deadLetters], [["0,1,2", "1,1"], 0]);
    });

    it("keeps a dead letter if it has forgotten whether a correction followed", async () => {
      await using setup = new WindowedFlow(steps, "[key, window]");
      setup.rejects = () => true;
      await setup.send([[[0, 1]]]);
      await setup.wait(70);
      setup.rejects = () => false;
      await setup.send([[[0, 2]]]);
      await setup.wait(70);
      setup.rejects = () => true;
      await correctOtherKeys(setup);
      setup.rejects = () => false;
      const { deadLetters } = setup.flow.read();
      await setup.edit(steps, "[key, window]").retryDeadLetters(1);
      await setup.wait(0);
      assert.deepEqual([rowsOf(setup), setup.flow.read().deadLetters], [["0,1,2"], deadLetters]);
    });
  });

  it("has room for an hour of a meter's whole payloads", async () => {
    const steps = [{ time: { from: "payload.time", unit: "s" } }, { window: { seconds: 3600 } }];
    await using setup = new WindowedFlow(steps, "[size(window), mean(window.map(x, x.watts))]");
    const readings = range(3600).map((time) => ({ time, watts: time % 2, serial: "x".repeat(197) }));
    await setup.send([...readings, { time: 3610, watts: 0 }]);
    assert.deepEqual([setup.results, setup.flow.read().deadLetters], [[[3600, 0.5]], 0]);
  });
});

describe("a wrong clock", () => {
  it("has each reading in its row or in a dead letter when it has stopped", async () => {
    await using setup = new WindowedFlow(timed({ max_bytes: 10_000 }));
    await setup.send(Array(400).fill(946_684_800));
    await setup.wait(70);
    assert.equal(setup.upserted.flat().length + setup.flow.read().deadLetters, 400);
  });

  it("loses no readings of the hour by which it was ahead", async () => {
    await using setup = new WindowedFlow(timed(), "size(window)");
    await untilNextMinute(setup);
    await setup.send(range(8, setup.now + 3600, 30));
    await sendLive(setup, 128, 30);
    await setup.wait(70);
    assert.deepEqual([setup.upserted.slice(-5), setup.flow.read().late], [[2, 4, 4, 4, 4], 0]);
  });

  for (const zone of ["Pacific/Kiritimati", "America/Los_Angeles"]) {
    it(`does not stop other devices at the ends of the calendar in ${zone}`, async () => {
      await using setup = new WindowedFlow(
        [{ time: { from: "payload" } }, { window: { seconds: 86_400, zone } }],
        "key",
      );
      await setup.send(["0000-01-01T00:00:00Z", "0001-01-01T00:00:00Z", "9999-12-31T23:59:59Z", 8e18, -8e18]);
      await setup.send(["2026-01-01T00:00:00Z"], "b");
      await setup.broker.advance(2 * 86_400);
      await setup.wait(2);
      assert.ok(setup.results.includes("b"));
    });
  }
});

describe("an edit of seconds", () => {
  it("to longer periods replaces no row", async () => {
    await using setup = new WindowedFlow(timed());
    await setup.send([1, 2, 70, 130]);
    setup.edit(timed({ seconds: 600 }));
    await setup.send([140, 200, 500, 610]);
    await setup.wait(700);
    assert.equal(setup.upserted.join(" "), "1,2 70 130,140 200,500 610");
  });

  it("to shorter periods applies after the latest reading", async () => {
    await using setup = new WindowedFlow(timed({ seconds: 3600 }));
    await setup.send([1, 70]);
    setup.edit(timed());
    await setup.send([80, 130, 5, 190]);
    await setup.wait(70);
    assert.equal(setup.upserted.join(" "), "1,70,80,5 130 190");
  });
});

describe("an edit of key", () => {
  const byLevel = timed({ key: "[levels[0]]" });

  it("applies from the next period of each device, also after a restart", async () => {
    await using setup = new WindowedFlow(timed(), "[key, window]");
    await setup.send([1, 2]);
    setup.edit(byLevel, "[key, window]");
    await setup.send([3]);
    await setup.send([5], "b");
    setup.edit(byLevel, "[key, window]");
    await setup.send([4, 61]);
    await setup.wait(70);
    const expected = ['["a",[1,2,3,4]]', '[["a"],[61]]', '[["b"],[5]]'];
    assert.deepEqual(setup.upserted.map((row) => JSON.stringify(row)).toSorted(), expected);
  });

  for (const [state, seconds, expected] of [
    ["closed", 0, ["61,62,63", 0]],
    ["final", 1000, ["61,62", 1]],
  ] as const) {
    it(`does not replace the row of a window that is ${state}, even after a second edit`, async () => {
      await using setup = new WindowedFlow(timed());
      await setup.send([1, 61, 62, 130]);
      await setup.broker.advance(seconds);
      setup.edit(byLevel);
      await setup.send([190]);
      setup.edit(timed({ key: "topic + '!'" }));
      await setup.send([63]);
      await setup.wait(70);
      assert.deepEqual([String(setup.upserted[1]), setup.flow.read().late], expected);
    });
  }

  describe("that removes or changes a variable of the old key", () => {
    const stepsWith = (fields: Record<string, string>, key: string): StepDefinition[] => [
      { time: { from: "payload", unit: "s" } },
      { select: { reading: "payload", ...fields } },
      { window: { seconds: 60, key, value: "reading" } },
    ];

    for (const [key, fields, next] of [
      ["device", {}, "[topic]"],
      ["payload.device", {}, "[topic]"],
      ["device", { device: "topic + '!'" }, "device"],
    ] as const) {
      it(`makes a dead letter of the period's second result: ${key}, then ${next}`, async () => {
        const upsert = { device: "topic", at: "at" };
        await using setup = new WindowedFlow(stepsWith({ device: "topic" }, key), "window", { sink: upsertOf(upsert) });
        await setup.send([1, 2]);
        await setup.wait(70);
        setup.edit(stepsWith(fields, next));
        await setup.send([3, 61]);
        await setup.wait(70);
        assert.deepEqual([setup.upserted.join(" "), setup.flow.read().deadLetters], ["1,2 61", 1]);
      });
    }

    it("does not include a change of another field, after which new keys begin immediately", async () => {
      await using setup = new WindowedFlow(stepsWith({ device: "topic" }, "device"));
      await setup.send([1]);
      setup.edit(stepsWith({ device: "topic", reading: "payload * 2" }, "device"));
      await setup.send([2]);
      await setup.send([3], "b");
      await setup.wait(70);
      assert.deepEqual(setup.upserted.map(String).toSorted(), ["1,4", "6"]);
    });

    it("continues if the keys stay the same", async () => {
      await using setup = new WindowedFlow(stepsWith({ device: "topic" }, "device"));
      await setup.send([1], "b");
      await setup.send([61]);
      setup.edit(stepsWith({ name: "topic" }, "name"));
      await setup.send([62, 63]);
      await setup.send([64, 65], "b");
      await setup.wait(70);
      assert.deepEqual(setup.upserted.map(String).toSorted(), ["1", "61,62,63", "64,65"]);
    });
  });

  it("together with seconds replaces no row", async () => {
    await using setup = new WindowedFlow(timed());
    await setup.send([1, 2, 70]);
    setup.edit(timed({ key: "[topic]", seconds: 600 }));
    await setup.send([130, 610]);
    await setup.wait(700);
    assert.equal(setup.upserted.join(" "), "1,2 70 130 610");
  });

  it("does not mix two devices if the old key of one is the new key of the other", async () => {
    await using setup = new WindowedFlow(timed({ key: "topic + 'a'" }));
    await setup.send([1]);
    setup.edit(timed());
    await setup.send([61], "aa");
    await setup.send([62]);
    await setup.wait(70);
    assert.equal(setup.results.map(String).toSorted().join(" "), "1 61 62");
  });
});

describe("for a sink that appends", () => {
  const appends = { replacesRows: false };

  for (const [window, expected] of [
    [{}, ["1 70 2 71", 0]],
    [{ max_lateness_seconds: 0 }, ["1 70", 2]],
    [{ max_lateness_seconds: 900 }, ["1 70 1,2 70,71", 0]],
  ] as const) {
    it(`${JSON.stringify(window)} decides what the further row of a delayed reading has`, async () => {
      await using setup = new WindowedFlow(timed(window), "window", appends);
      await setup.send([1, 70, 130, 2, 71]);
      await setup.wait(70);
      const rows = setup.results.map(String).filter((row) => row !== "130");
      assert.deepEqual([rows.join(" "), setup.flow.read().late], expected);
    });
  }

  it("a backlog still completes the window in which its device fell silent", async () => {
    await using setup = new WindowedFlow(timed(), "window", appends);
    await setup.send([10, 20]);
    await setup.wait(70);
    await setup.send([15, 30, 70]);
    assert.deepEqual([setup.results.join(" "), setup.flow.read().late], ["10,20 15,30", 0]);
  });

  it("each reading that reaches the queue after its window by arrival has closed is in one row", async () => {
    await using setup = new WindowedFlow([{ window: { seconds: 10 } }], "size(window)", appends);
    const { clock } = setup.broker;
    await untilNextMinute(setup);
    await setup.send(range(13));
    await setup.wait(20);
    clock.setWallTime(clock.wallTime() - 15_000);
    await setup.send(range(6));
    clock.setWallTime(clock.wallTime() + 15_000);
    await setup.wait(20);
    assert.deepEqual([setup.results, setup.flow.read().late], [[13, 6], 0]);
  });

  it("the hourly rows of a meter that uploads every 15 minutes add up to its readings", async () => {
    await using setup = new WindowedFlow(timed({ seconds: 3600 }), "window", appends);
    const readings = range(180, setup.now + 420, 60);
    for (const first of range(12, 0, 15)) {
      await setup.broker.advance(900);
      await setup.send(readings.slice(first, first + 15));
    }
    await setup.broker.advance(7200);
    await setup.wait(2);
    assert.deepEqual(setup.results.flat(), readings);
  });
});

describe("a move", () => {
  async function move(setup: WindowedFlow, steps: readonly StepDefinition[]): Promise<void> {
    const { shard, clock } = setup.broker;
    const dependencies = { openClient: shard.openLocalClient.bind(shard), sessions: shard.sessions.local, clock };
    setup.flow.close();
    const outcome = { isDone: false };
    const moving = new QueueMove({ from: "pumps", to: "new" }, { ...dependencies, wallTimeOf: Number });
    void moving.run().then((isDone) => Object.assign(outcome, { isDone }));
    while (!outcome.isDone) await setup.broker.advance(0.01).then(nextTurn);
    for (const seconds of [1, 130]) {
      setup.flow.close();
      setup.open(steps, "window", "new");
      await setup.wait(seconds);
    }
  }

  for (const [state, before, after] of [
    ["open", 0, 0],
    ["closed in the target", 0, 130],
    ["closed in both flows", 130, 130],
  ] as const) {
    it(`joins a window that is ${state}, once`, async () => {
      await using setup = new WindowedFlow(timed());
      await setup.send([1, 2]);
      await setup.send([7], "b");
      await setup.wait(before);
      setup.flow.unsubscribe();
      setup.flow.close();
      setup.open(timed(), "window", "new");
      await setup.send([3, 4]);
      await setup.wait(after);
      await move(setup, timed());
      assert.deepEqual(setup.upserted.map(String).toSorted(), ["1,2,3,4", "7"]);
      assert.equal(new Set(setup.rows.map(({ id }) => id)).size, setup.rows.length);
    });
  }

  it("keeps the final period of an evicted key that has windows in the target", async () => {
    const steps = timed({ max_bytes: 10_000 });
    await using setup = new WindowedFlow(steps);
    await setup.send([1, 2]);
    for (const key of range(40)) await setup.send([200], `${key}`);
    setup.flow.unsubscribe();
    setup.flow.close();
    setup.open(timed(), "window", "new");
    await setup.send([130]);
    await move(setup, timed());
    await setup.send([3]);
    await setup.wait(130);
    assert.deepEqual([setup.upserted[0], setup.flow.read().late], [[1, 2], 1]);
  });

  it("drops the windows of a deleted tenant, and spares a new tenant with the same name", async () => {
    await using setup = new WindowedFlow(timed());
    const { actions, shard, clock } = setup.broker;
    const sendAsTenant = (payload: string) => actions.publish({ tenant: "acme", topic: "t", payload, qos: 1 });
    await sendAsTenant("1");
    await setup.send([2]);
    setup.flow.unsubscribe();
    setup.flow.close();
    appendRecord(shard.sessions.local.get("$flow/pumps") ?? assert.fail(), deletedTenantMarker("acme"), clock.now());
    setup.open(timed(), "window", "new");
    await sendAsTenant("3");
    await setup.send([4]);
    await move(setup, timed());
    assert.deepEqual(setup.results.map(String).toSorted(), ["2,4", "3"]);
  });

  it("joins a window that later readings have closed in both flows", async () => {
    await using setup = new WindowedFlow(timed());
    await setup.send([1, 61, 130]);
    setup.flow.unsubscribe();
    setup.flow.close();
    setup.open(timed(), "window", "new");
    await setup.send([2, 62, 131]);
    await move(setup, timed());
    assert.equal(setup.upserted.join(" "), "1,2 61,62 130,131");
  });

  for (const window of [{}, { id: "payload" }]) {
    it(`counts a reading that both flows have received once, with ${JSON.stringify(window)}`, async () => {
      await using setup = new WindowedFlow(timed(window));
      const old = setup.flow;
      await setup.send([1, 2]);
      setup.open(timed(window), "window", "new");
      await setup.send([3, 4]);
      old.unsubscribe();
      old.close();
      await setup.send([5]);
      await move(setup, timed(window));
      assert.deepEqual(setup.results, [[1, 2, 3, 4, 5]]);
    });
  }
});

describe("a window with a zone", () => {
  for (const [zone, seconds, first, expected] of [
    ["Europe/Berlin", 86_400, "2026-03-27T23:00:00.000Z", [24, 23, 24]],
    ["Europe/Berlin", 86_400, "2026-10-23T22:00:00.000Z", [24, 25, 24]],
    ["Europe/Berlin", 21_600, "2026-10-24T22:00:00.000Z", [7, 6]],
    ["Europe/Berlin", 3600, "2026-10-24T23:00:00.000Z", [1, 1, 1, 1]],
    ["America/Havana", 86_400, "2026-10-31T04:00:00.000Z", [24, 25, 24]],
    ["America/Santiago", 86_400, "2026-09-05T04:00:00.000Z", [24, 23, 24]],
    ["Australia/Lord_Howe", 86_400, "2026-10-03T13:30:00.000Z", [23.5, 24]],
    ["Asia/Kathmandu", 3600, "2026-01-01T00:15:00.000Z", [1, 1]],
  ] as const) {
    it(`${zone} has periods of ${expected.join(", ")} hours from ${first}`, async () => {
      await using setup = new WindowedFlow(timed({ seconds, zone }), "[at, size(window)]");
      const hours = expected.reduce((sum: number, count) => sum + count, 0);
      await setup.send(range(2 * hours + 2, Date.parse(first) / 1000 + 10, 1800));
      const results = setup.results as [string, number][];
      assert.deepEqual([results[0]?.[0], results.map(([, count]) => count / 2)], [first, expected]);
    });
  }

  it("rejects an unknown zone", () => {
    assert.throws(() => new FlowSteps(timed({ zone: "Berlin" }), {}), /steps.1.window: zone: expected a time zone/);
  });
});

it("a field of the list window is rejected when the flow loads, with the expression that works", () => {
  assert.throws(() => new FlowSteps(timed(), { co2: "mean(window.co2)" }), /write window.map\(x, x.co2\)/);
});

it("the fields of one payload give one row with three means", async () => {
  const means = ["temperature", "humidity", "co2"].map((field) => `mean(window.map(x, x.${field}))`);
  await using setup = new WindowedFlow([{ window: { seconds: 10 } }], `[${means.join()}]`);
  await untilNextMinute(setup);
  await setup.send([20, 22].map((temperature) => ({ temperature, humidity: 2 * temperature, co2: 30 * temperature })));
  await setup.broker.actions.publish({ topic: "a", payload: '{"temperature":24,"humidity":48,"co2":nan}', qos: 1 });
  await setup.wait(20);
  assert.deepEqual(setup.results, [[22, 44, 630]]);
});
