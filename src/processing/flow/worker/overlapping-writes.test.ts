import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ManualClock, nextTurn, SeededRandom } from "../../../foundation/base/mod.ts";
import { batchOf } from "../../../../test/contract/flow/system-under-test.ts";
import { type Driver, RetryLater, RowError } from "../driver.ts";
import { completeSettings, expressionsOf, overlapOf } from "../sinks/mod.ts";
import { FlowSteps } from "../steps/flow-steps.ts";
import { FlowWriter } from "./flow-writer.ts";

interface Point {
  readonly series: string;
  readonly value: number;
}

/** An InfluxDB flow whose points all have the same time, and a server that responds when the test says so. */
class TickingSink {
  readonly clock = new ManualClock();
  readonly requests: { readonly points: readonly Point[]; readonly done: PromiseWithResolvers<[]> }[] = [];
  readonly stored = new Map<string, number>();
  /** The numbers of the finished batches. */
  readonly finished: number[] = [];
  readonly writer: FlowWriter;
  dead = 0;
  connections = 0;
  #batches = 0;

  constructor(inFlight: number) {
    const point = { measurement: "'m'", tags: { s: "payload.series" }, fields: { v: "payload.value" } };
    const given = { ...point, time: "'1767225600123456789'", in_flight: inFlight };
    const { target } = completeSettings("influxdb", { connection: {}, target: given });
    this.writer = new FlowWriter({
      steps: new FlowSteps([], expressionsOf("influxdb", target)),
      overlap: overlapOf("influxdb", target),
      open: () => Promise.resolve(this.#connect()),
      timeoutMilliseconds: 1e9,
      clock: this.clock,
      onUpdate: () => {},
    });
  }

  write(points: readonly Point[]): void {
    const number = this.#batches++;
    const payloads = points.map((point) => JSON.stringify(point));
    const onFinished = ({ dead }: { readonly dead: readonly unknown[] }): void => {
      this.dead += dead.length;
      this.finished.push(number);
    };
    this.writer.write(batchOf(payloads, number * 100)).then(onFinished, () => {});
  }

  /** Stores the points of a request, except those with a negative value, and responds. */
  async respond(index: number, error?: Error): Promise<void> {
    const [request] = this.requests.splice(index, 1);
    assert.ok(request !== undefined);
    const { points, done } = request;
    if (error === undefined) for (const { series, value } of points) if (value >= 0) this.stored.set(series, value);
    if (error !== undefined) done.reject(error);
    else if (points.some(({ value }) => value < 0)) done.reject(new RowError("partial write"));
    else done.resolve([]);
    await nextTurn();
  }

  #connect(): Driver {
    this.connections++;
    return {
      write: (rows) => {
        const points = rows.map(({ values }) => ({
          series: String(values["tags.s"]),
          value: Number(values["fields.v"]),
        }));
        const done = Promise.withResolvers<[]>();
        this.requests.push({ points, done });
        return done.promise;
      },
      close: () => void this.connections--,
    };
  }
}

describe("several batches in flight", () => {
  for (const [inFlight, expected] of [
    [1, 32],
    [8, 4],
  ] as const) {
    it(`write 32 batches in ${expected} ticks of the server with in_flight: ${inFlight}`, async () => {
      const sink = new TickingSink(inFlight);
      for (let value = 0; value < 32; value++) sink.write([{ series: `s${value}`, value }]);
      await nextTurn();
      for (let tick = 0; tick < expected; tick++) {
        assert.equal(sink.requests.length, inFlight);
        for (let index = inFlight - 1; index >= 0; index--) await sink.respond(index);
      }
      assert.equal(sink.finished.length, 32);
    });
  }

  it("wait as long as the server asks, once for all of them", async () => {
    const sink = new TickingSink(4);
    for (let value = 0; value < 5; value++) sink.write([{ series: `s${value}`, value }]);
    await nextTurn();
    for (let left = 4; left > 0; left--) await sink.respond(0, new RetryLater("busy", 5000));
    sink.clock.advance(4999);
    await nextTurn();
    assert.equal(sink.requests.length, 0);
    sink.clock.advance(1);
    await nextTurn();
    while (sink.requests.length > 0) await sink.respond(0);
    assert.deepEqual(sink.finished, [0, 1, 2, 3, 4]);
  });

  it("leave no connection open when the writer closes", async () => {
    const sink = new TickingSink(4);
    for (let value = 0; value < 4; value++) sink.write([{ series: `s${value}`, value }]);
    await nextTurn();
    await sink.respond(2);
    await sink.writer.close();
    await nextTurn();
    assert.deepEqual([sink.connections, sink.finished], [0, []]);
  });

  it("store the last value of each point and finish in order, whichever requests fail or overtake", async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const random = new SeededRandom(seed);
      const sink = new TickingSink(6);
      const points = Array.from({ length: 60 }, (_, value) => {
        return { series: `s${random.below(25)}`, value: random.below(15) === 0 ? -1 : value };
      });
      for (let start = 0; start < 60; start += 2) sink.write(points.slice(start, start + 2));
      for (let step = 0; sink.finished.length < 30 && step < 2000; step++) {
        sink.clock.advance(1000);
        await nextTurn();
        assert.ok(sink.requests.length <= 6, `seed ${seed}`);
        const error = random.below(5) === 0 ? new Error("unavailable") : undefined;
        if (sink.requests.length > 0) await sink.respond(random.below(sink.requests.length), error);
      }
      const valid = points.filter(({ value }) => value >= 0);
      assert.deepEqual(sink.stored, new Map(valid.map(({ series, value }) => [series, value])), `seed ${seed}`);
      assert.deepEqual([sink.finished, sink.dead], [[...Array(30).keys()], 60 - valid.length], `seed ${seed}`);
    }
  });
});
