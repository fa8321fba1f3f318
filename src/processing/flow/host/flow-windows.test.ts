import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { WindowedFlow } from "../../../../test/fixtures/flow/windowed-flow.ts";
import { FlowSteps } from "../steps/flow-steps.ts";

describe("a window of a length", () => {
  for (const [result, readings, expected, deadLetters] of [
    ["mean(window)", [1, null, "3", 3, {}, 5], [1, 3, 4], 2],
    ["median(window)", [1, [100, 200], [], 3], [2], 2],
    ["sum(window.map(x, x.v))", [{ v: 1 }, { v: [100] }, { v: 3 }], [4], 1],
    ["sum(window)", [[1], [2, 3]], [6], 0],
    ["sum(window.map(x, x * qos))", [1, null, "2", {}, 3], [4], 3],
    ["max(window)", [1, "high", true, null, 3], [1, 3], 2],
    ["max(window)", ["9.5", "10.2", "100.4"], [], 3],
    ["payload.v - mean(window.map(x, x.v))", [{ v: 1, note: null }, { v: null }, {}, { v: 3 }], [0], 2],
    ["sum(window.map(x, x[1]))", [[0, 1], [0], [0, null], [null, 2]], [1, 2], 1],
    ["(window[1] - window[0]) * size", [1, null, 3], [2], 1],
    ["mean(window.filter(x, x != null))", [1, null, 3], [1, 3], 0],
    ["topic == 'a' ? window[0] : mean(window)", ["on", null, "off"], ["on", null], 0],
  ] as const) {
    it(`takes only the readings that ${result} can use`, async () => {
      await using setup = new WindowedFlow([{ window: { length: 2 } }], result);
      await setup.send(readings);
      assert.deepEqual([setup.results, setup.flow.read().deadLetters], [expected, deadLetters]);
    });
  }

  for (const result of ["mean(all)", "mean(payload.all)", "mean(all.map(x, x * factor))"]) {
    it(`takes only the readings that ${result} can use after a select`, async () => {
      await using setup = new WindowedFlow(
        [{ window: { length: 2 } }, { select: { all: "window", factor: "qos" } }],
        result,
      );
      await setup.send([1, "2", [9], 3]);
      assert.deepEqual([setup.results, setup.flow.read().deadLetters], [[2], 2]);
    });
  }

  it("takes a reading whose message fails for another field", async () => {
    await using setup = new WindowedFlow([{ window: { length: 2, value: "payload[0]" } }], "window[0] * payload[1]");
    await setup.send([
      [2, "x"],
      [3, 10],
    ]);
    assert.deepEqual(setup.results, [20]);
  });

  it("keeps a null that its value cannot convert as a dead letter", async () => {
    await using setup = new WindowedFlow([{ window: { length: 2, value: "double(payload)" } }]);
    await setup.send([1, null, "null", "2"]);
    const { unparsable, deadLetters } = setup.flow.read();
    assert.deepEqual([setup.results, unparsable, deadLetters], [[[1, 2]], 0, 2]);
  });

  for (const [steps, result] of [
    [[], "window[1].end - window[0].begin"],
    [[{ select: { a: "window[0]", b: "window[1]" } }], "b.end - a.begin"],
  ] as const) {
    it(`takes both kinds of readings that a condition pairs for ${result}`, async () => {
      await using setup = new WindowedFlow([{ window: { length: 2 } }, ...steps, { where: `${result} > 0` }], result);
      await setup.send([{ begin: 1 }, { end: 3 }, { begin: 4 }, { end: 9 }]);
      assert.deepEqual([setup.results, setup.flow.read().deadLetters], [[2, 5], 0]);
    });
  }

  it("takes a repeated id with another value or part", async () => {
    await using setup = new WindowedFlow([
      { for_each: "payload.v" },
      { window: { length: 1, id: "payload.seq", value: "item", max_resent_readings: 8 } },
    ]);
    await setup.send([[1, 1], [1, 1], [2]].map((v) => ({ seq: 0, v })));
    assert.deepEqual(setup.results, [[1], [1], [2]]);
  });

  it("writes no other element when a correction has removed the rejected element from its list", async () => {
    await using setup = new WindowedFlow([{ for_each: "payload" }], "item * 1");
    await setup.send([[1, "2", 3]]);
    await setup.edit([{ for_each: "payload.filter(x, x != '2')" }], "item").retryDeadLetters(1);
    await setup.wait(0);
    assert.deepEqual([setup.results, setup.flow.read().deadLetters], [[1, 3], 1]);
    await setup.edit([{ for_each: "payload.map(x, double(x))" }], "item").retryDeadLetters(1);
    await setup.wait(0);
    assert.deepEqual([setup.results, setup.flow.read().deadLetters], [[1, 3, 2], 0]);
  });

  const strict = [{ window: { length: 2, value: "payload * 1" } }] as const;
  const corrected = [{ select: { v: "[double(payload)]" } }, { for_each: "v" }, { decode: "json" }, ...strict] as const;

  it("continues with the retried dead letters that no newer reading has overtaken", async () => {
    await using setup = new WindowedFlow(strict);
    await setup.send([1, "2", 3, "4", "5"]);
    setup.flow.close();
    await setup.open(corrected).retryDeadLetters(3);
    await setup.send([6]);
    assert.deepEqual([setup.results.join(" "), setup.flow.read().deadLetters], ["1,3 3,4 4,5 5,6", 0]);
  });

  it("gives overtaken retries their own window, which live readings do not disturb", async () => {
    await using setup = new WindowedFlow(strict);
    await setup.send(["1", "2", "3", "4"]);
    setup.flow.close();
    setup.open(corrected);
    await setup.send(["5"]);
    await setup.flow.retryDeadLetters(2);
    await setup.send(["6"]);
    setup.flow.close();
    await setup.open(corrected).retryDeadLetters(2);
    await setup.send(["7"]);
    assert.deepEqual([setup.results.join(" "), setup.flow.read().deadLetters], ["1,2 5,6 2,3 3,4 6,7", 0]);
  });

  it("never has a retried reading after a newer retried reading", async () => {
    await using setup = new WindowedFlow(strict);
    await setup.send([[1], [2], "3", "4", 5]);
    setup.flow.close();
    await setup.open(corrected).retryDeadLetters(4);
    await setup.wait(0);
    setup.flow.close();
    await setup.open([{ for_each: "payload" }, { decode: "json" }, ...strict]).retryDeadLetters(2);
    await setup.wait(0);
    assert.equal(setup.results.join(" "), "3,4 1,2");
  });

  it("returns the retries that do not fill their window to the dead letters", async () => {
    await using setup = new WindowedFlow(strict);
    await setup.send([[1], "3", 5]);
    await setup.edit(corrected).retryDeadLetters(2);
    await setup.wait(0);
    await setup.edit([{ for_each: "payload" }, { decode: "json" }, ...strict]).retryDeadLetters(1);
    await setup.wait(0);
    const letters = async () => (await setup.flow.deadLetters.list(9)).map(({ payload }) => String(payload));
    assert.deepEqual(await letters(), ['{"key":"a","window":[3]}']);
    await setup.broker.advance(8 * 86_400);
    await setup.send([[6]]);
    assert.deepEqual(
      await letters(),
      [3, 5, 1].map((reading) => `{"key":"a","window":[${reading}]}`),
    );
  });
});

/** Each reading is its own time, in seconds since 1970. */
const minutes = [{ time: { from: "payload", unit: "s" } }, { window: { seconds: 60 } }] as const;

const final = [minutes[0], { window: { seconds: 60, max_lateness_seconds: 0 } }] as const;

describe("a window of a time", () => {
  it("has its start, key and topic, and is not written as a retry", async () => {
    await using setup = new WindowedFlow([...minutes, { select: { n: "size(window)" } }], "[at, key, levels[0], n]");
    await setup.send([60, 119.999, 120, 125]);
    assert.deepEqual([setup.results, setup.rows[0]?.isRetry], [[["1970-01-01T00:01:00.000Z", "a", "a", 2]], false]);
  });

  it("rejects a field of the payload after it", () => {
    assert.throws(() => new FlowSteps(minutes, { device: "payload.device" }), /replaces the payload; use key/);
  });

  it("takes a delayed reading within the grace period, and without a horizon counts a later reading", async () => {
    await using setup = new WindowedFlow(final);
    await setup.send([1, 64, 2, 65, 3]);
    assert.deepEqual([setup.results.join(" "), setup.flow.read().late], ["1,2", 1]);
  });

  it("is not affected by one wrong time, or by another device's clock", async () => {
    await using setup = new WindowedFlow(minutes);
    await setup.send([601, 4e9, 602, 0]);
    await setup.send([9000], "b");
    await setup.send([603]);
    await setup.wait(70);
    assert.deepEqual(setup.results.map(String).toSorted(), ["0", "4000000000", "601,602,603", "9000"]);
  });

  it("takes the real readings of a period that a time in the future has closed", async () => {
    await using setup = new WindowedFlow(minutes, "size(window)");
    await setup.wait(61 - ((setup.broker.clock.wallTime() / 1000) % 60));
    const now = Math.floor(setup.broker.clock.wallTime() / 1000);
    await setup.send([now + 120]);
    await setup.wait(70);
    await setup.send([now + 70]);
    setup.flow.close();
    setup.open(minutes, "size(window)");
    await setup.wait(55);
    await setup.send([now + 121, now + 122, now + 123]);
    await setup.wait(70);
    assert.deepEqual([setup.results, setup.flow.read().late], [[1, 1, 4], 0]);
  });

  it("skips the duplicate of a reading that arrived in the millisecond of its time", async () => {
    const steps = [{ time: { from: "payload", unit: "ms" } }, { window: { seconds: 1, id: "payload" } }] as const;
    await using setup = new WindowedFlow(steps, "size(window)");
    const now = Math.floor(setup.broker.clock.wallTime());
    await setup.send([now]);
    await setup.send([now]);
    await setup.wait(10);
    assert.deepEqual(setup.results, [1]);
  });

  it("stays open if live readings interrupt a backlog", async () => {
    await using setup = new WindowedFlow(minutes);
    await setup.send([1, 2, 3600, 3601, 3, 3602, 4, 70]);
    assert.deepEqual(setup.results, [[1, 2, 3, 4]]);
  });

  it("gives all rows for an hour that follows a newer reading, each with its own id", async () => {
    await using setup = new WindowedFlow(minutes, "size(window)");
    await setup.send([7200, 7201]);
    await setup.wait(70);
    await setup.send(Array.from({ length: 120 }, (_, index) => 30 * index));
    await setup.wait(70);
    assert.deepEqual([setup.results, new Set(setup.rows.map(({ id }) => id)).size], [Array(61).fill(2), 61]);
  });

  for (const [clock, steps, expected] of [
    ["the device", minutes, "1,2,3,4,5,6 1,2,3,4,5,6,7"],
    ["the broker", [{ window: { seconds: 60 } }], "1,2,3,4,5,6 7"],
  ] as const) {
    it(`by the time of ${clock} has the same results with and without a backlog`, async () => {
      for (const hasBacklog of [false, true]) {
        await using setup = new WindowedFlow(steps);
        await setup.wait(61 - ((setup.broker.clock.wallTime() / 1000) % 60));
        await setup.send([1]);
        if (hasBacklog) setup.flow.pause();
        await setup.send([2, 3, 4, 5, 6]);
        await setup.wait(70);
        await setup.send([7]);
        await setup.wait(70);
        setup.flow.resume();
        await setup.wait(5);
        assert.equal(setup.results.join(" "), expected);
      }
    });
  }

  it("waits for its device after a downtime, and remembers the closed windows", async () => {
    await using setup = new WindowedFlow(minutes);
    await setup.send([1, 70]);
    setup.flow.close();
    await setup.broker.advance(300);
    setup.open(minutes);
    await setup.wait(30);
    await setup.send([2, 71]);
    await setup.wait(70);
    assert.equal(setup.results.join(" "), "1 1,2 70,71");
  });

  for (const live of [[], [3600, 3601]]) {
    it(`is written again, whole and with a new id, if a backlog continues it after ${live.length} live readings`, async () => {
      await using setup = new WindowedFlow(minutes);
      await setup.send([10, 20]);
      await setup.wait(70);
      setup.flow.close();
      setup.open(minutes);
      await setup.send([...live, 15, 30, 40, 70]);
      assert.deepEqual([setup.results.join(" "), setup.flow.read().late], ["10,20 10,20,15,30,40", 0]);
      assert.notEqual(setup.rows[0]?.id, setup.rows[1]?.id);
    });
  }

  it("takes the end of a backlog after live readings have left that period", async () => {
    await using setup = new WindowedFlow(minutes);
    await setup.send([10, 178, 188, 40, 100, 130, 160, 198]);
    assert.equal(setup.results.join(" "), "178 10,40 100 178,130,160");
  });

  it("takes the backlog of a short gap after many longer gaps", async () => {
    await using setup = new WindowedFlow(minutes);
    await setup.send([...Array.from({ length: 20 }, (_, hour) => 3600 * hour), 90_000, 90_070, 90_300, 90_370]);
    await setup.wait(70);
    await setup.send([90_130, 90_190]);
    assert.deepEqual([setup.results.at(-1), setup.flow.read().late], [[90_130], 0]);
  });

  it("takes all readings of a device whose clock is corrected", async () => {
    await using setup = new WindowedFlow(minutes, "size(window)");
    await setup.wait(61 - ((setup.broker.clock.wallTime() / 1000) % 60));
    const now = Math.floor(setup.broker.clock.wallTime() / 1000);
    await setup.send([now + 50, now + 70, now + 80, now, now + 1]);
    await setup.wait(70);
    assert.deepEqual([setup.results, setup.flow.read().late], [[1, 2, 3], 0]);
  });

  for (const seconds of [8 * 3600, -30, -0.005]) {
    it(`has each reading once if the broker's clock jumps by ${seconds} s`, async () => {
      await using setup = new WindowedFlow([{ window: { seconds: 10 } }]);
      const { clock } = setup.broker;
      for (const reading of [1, 2, 3, 4, 5, 6]) {
        if (reading === 5) clock.setWallTime(clock.wallTime() + 1000 * seconds);
        await setup.send([reading]);
        await setup.wait(10);
      }
      await setup.wait(40);
      assert.deepEqual(new Set(setup.upserted.flat()), new Set([1, 2, 3, 4, 5, 6]));
      assert.equal(setup.upserted.flat().length, 6);
    });
  }

  for (const [edit, expected] of [
    [{ value: "double(payload)" }, "1,2,3"],
    [{ key: "'all'" }, "1,2,3"],
    [{ seconds: 30 }, "1,2,3"],
  ] as const) {
    it(`keeps its readings through an edit of ${Object.keys(edit).join()}`, async () => {
      await using setup = new WindowedFlow(minutes);
      await setup.send([1, 2]);
      setup.flow.close();
      setup.open([minutes[0], { window: { seconds: 60, ...edit } }]);
      await setup.send([3]);
      await setup.wait(70);
      assert.equal(setup.results.join(" "), expected);
    });
  }

  it("leaves a retried reading in the dead letters if it is late", async () => {
    await using setup = new WindowedFlow(final, "sum(window)");
    await setup.send([1, "2", 70]);
    setup.flow.close();
    await setup.open(final).retryDeadLetters(1);
    await setup.wait(0);
    assert.deepEqual([setup.results, setup.flow.read().deadLetters], [[1], 1]);
  });

  it("is retried whole as a dead letter", async () => {
    await using setup = new WindowedFlow(minutes, "window[5]");
    await setup.send([1, 2, 70]);
    setup.flow.close();
    await setup.open(minutes).retryDeadLetters(1);
    await setup.wait(0);
    assert.deepEqual(setup.results, [[1, 2]]);
  });

  it("is written early if it is evicted", async () => {
    await using setup = new WindowedFlow([{ window: { seconds: 1, key: "payload", max_bytes: 10_000 } }]);
    await setup.send(Array.from({ length: 40 }, (_, index) => index));
    await setup.wait(10);
    assert.deepEqual([setup.results.length, setup.flow.read().neededWindowBytes], [40, 1_000_000]);
  });
});
