import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { silentLogger } from "../../../foundation/base/mod.ts";
import { DropReason } from "../../../mqtt/session/mod.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import { readBatch } from "../batch.ts";
import { Flow } from "./flow.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";

const definition: FlowDefinition = {
  name: "readings",
  from: ["a"],
  source: null,
  steps: [],
  connection: { name: "archive", system: "file", settings: {} },
  target: {},
  batch: { messages: 1000, bytes: 10_000, milliseconds: 20 },
  queue: { messages: 10_000, bytes: 1e9, when_full: "refuse" },
  paused: false,
  dead_letters: { messages: 10, pause_after: 100 },
  timeout_seconds: 30,
};

/** A flow whose thread is the test. */
class TestFlow implements AsyncDisposable {
  readonly broker = new MemoryBroker();
  readonly flow: Flow;
  readonly sent: Uint8Array[] = [];

  constructor(change: Partial<FlowDefinition> = {}) {
    const { clock, shard } = this.broker;
    const openClient = shard.openLocalClient.bind(shard);
    const send = (bytes: Uint8Array): void => void this.sent.push(bytes);
    const wallTimeOf = (moment: number): number => moment + clock.wallTime() - clock.now();
    const dependencies = { openClient, send, tryNow: () => {}, wallTimeOf, clock, logger: silentLogger };
    this.flow = new Flow({ ...definition, ...change }, dependencies);
    this.flow.begin();
  }

  async publish(count: number, payload: string): Promise<void> {
    for (let index = 0; index < count; index++) void this.broker.actions.publish({ topic: "a", payload, qos: 1 });
    await this.broker.advance(1);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.flow.close();
    await this.broker[Symbol.asyncDispose]();
  }
}

describe("a flow", () => {
  it("loads four batches into memory while its sink is unavailable, and leaves the rest queued", async () => {
    await using running = new TestFlow();
    await running.publish(500, "x".repeat(1000));
    const { flow, broker, sent } = running;
    assert.equal(sent.length, 2);
    assert.ok(sent.every((bytes) => bytes.buffer.byteLength < 12_000));
    const left = broker.shard.sessions.local.get("$flow/readings")?.queued ?? 0;
    assert.ok(left > 450, `${left} are left`);
    assert.equal(flow.read().queuedMessages, 500);
  });

  for (const [seconds, isClosed] of [
    [59, false],
    [62, true],
  ] as const) {
    it(`${isClosed ? "abandons" : "waits for"} writes that take ${seconds} s when it is replaced`, async () => {
      await using running = new TestFlow();
      await running.publish(1, "x");
      let closed = false;
      running.flow.finish(() => (closed = true));
      await running.broker.advance(seconds);
      assert.equal(closed, isClosed);
    });
  }

  for (const [wait, batches] of [
    [{}, [1, 4, 1]],
    [{ isWaitStated: true }, [4]],
  ] as const) {
    it(`to this broker with ${JSON.stringify(wait)} sends ${batches.length} batches while no time passes`, async () => {
      const connection = { name: "", system: "broker", settings: {} } as const;
      await using running = new TestFlow({ connection, batch: { messages: 4, bytes: 1e6, milliseconds: 20, ...wait } });
      const { broker, flow, sent } = running;
      const sensor = broker.stream();
      sensor.connect("sensor");
      await broker.settled();
      for (const burst of [1, 4, 1]) {
        const before = sent.length;
        for (let count = 0; count < burst; count++) sensor.publish("a", "x");
        await broker.settled();
        for (const bytes of sent.slice(before))
          flow.done({ written: readBatch(bytes).length, filtered: 0, expired: [], dead: [] });
      }
      assert.deepEqual(
        sent.map((bytes) => readBatch(bytes).length),
        batches,
      );
    });
  }

  for (const [system, steps, before, after] of [
    ["mqtt", [], [4, 1], [4, 1]],
    ["mqtt", [{ module: "./a.ts" }], [4], [4, 1]],
    ["broker", [], [4, 1], [4, 1]],
    ["file", [], [4], [4, 1]],
  ] as const) {
    it(`to ${system} with ${steps.length} modules sends the message that follows exactly one batch`, async () => {
      const batch = { messages: 4, bytes: 1e6, milliseconds: 20 };
      await using running = new TestFlow({ connection: { name: "", system, settings: {} }, steps, batch });
      const sizes = (): number[] => running.sent.map((bytes) => readBatch(bytes).length);
      await running.publish(5, "x");
      assert.deepEqual(sizes(), before);
      running.flow.done({ written: 4, filtered: 0, expired: [], dead: [] });
      assert.deepEqual(sizes(), after);
    });
  }

  it("keeps 3 ms between the batches that are in flight to another broker", async () => {
    await using running = new TestFlow({ connection: { name: "", system: "mqtt", settings: {} } });
    const { broker, sent } = running;
    for (const seconds of [0.001, 0.001, 0.001, 0]) {
      if (seconds > 0) void broker.actions.publish({ topic: "a", payload: "x", qos: 1 });
      await broker.settled();
      await broker.advance(seconds);
    }
    assert.deepEqual(
      sent.map((bytes) => readBatch(bytes).length),
      [1, 2],
    );
  });

  it("keeps its latest messages for previews of other steps, whatever is published afterwards", async () => {
    await using running = new TestFlow();
    const { flow, broker } = running;
    const sensor = broker.stream();
    sensor.connect("sensor");
    await broker.settled();
    // They are kept from the first question on.
    flow.takeRecent();
    for (const payload of ["1", "2"]) sensor.publish("a", payload, { qos: 1 });
    sensor.publish("others", "3", { qos: 1 });
    await broker.settled();
    const recent = readBatch(flow.takeRecent()).map(({ publication }) => publication.payload.toString());
    assert.deepEqual(recent, ["1", "2"]);
  });

  it("accepts its own output even when its queue is full, because it would otherwise deadlock", async () => {
    const connection = { name: "", system: "broker", settings: {} } as const;
    const queue = { messages: 1, bytes: 1e9, when_full: "refuse" } as const;
    await using running = new TestFlow({ connection, queue });
    await running.publish(1, "x");
    const outcomes: string[] = [];
    for (const flow of ["another", "readings"]) {
      const properties = { userProperties: [["akasa-flow", flow]] as const };
      const publishing = running.broker.actions.publish({ topic: "a", payload: "y", qos: 1, properties });
      await running.broker.settled();
      outcomes.push((await publishing).outcome);
    }
    assert.deepEqual(outcomes, ["refused", "matched"]);
  });

  it("keeps as many messages as its queue may have, and drops the newest if that is wanted", async () => {
    const queue = { messages: 10, bytes: 1e9, when_full: "drop_newest" } as const;
    await using running = new TestFlow({ queue });
    await running.publish(15, "x");
    const { queuedMessages, dropped } = running.flow.read();
    assert.deepEqual([queuedMessages, dropped], [10, 5]);
  });

  it("counts what has expired with its reason, also in the totals of the broker", async () => {
    await using running = new TestFlow();
    await running.publish(3, "x");
    const { flow, broker, sent } = running;
    assert.equal(readBatch(sent[0] ?? assert.fail("nothing was sent")).length, 3);
    flow.done({ written: 1, filtered: 0, expired: [0, 2], dead: [] });
    const { written, expired, dropped, queuedMessages } = flow.read();
    assert.deepEqual([written, expired, dropped, queuedMessages], [1, 2, 0, 0]);
    assert.equal(broker.shard.statistics.messagesDropped[DropReason.expired], 2);
  });
});
