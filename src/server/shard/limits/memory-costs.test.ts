// Needs its own process: it measures the heap.
import assert from "node:assert/strict";
import { it } from "node:test";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { collectGarbage } from "../../../../test/kit/collect-garbage.ts";

const devices = 5000;
const persistent = { cleanStart: false, properties: { sessionExpiryInterval: 9999 } };

it("the charges for connections, sessions, subscriptions and messages match the heap", async (context) => {
  await using broker = new MemoryBroker({ newest_value_only: ["d/+/value"], topic_cache_entries: 256 });
  const read = async (): Promise<readonly [real: number, charged: number]> => {
    await broker.settled();
    // Closed connections linger.
    await broker.advance(20);
    collectGarbage();
    return [process.memoryUsage().heapUsed, broker.shard.memory.ledger.sample().heapBytes];
  };
  const publisher = broker.stream();
  publisher.connect("publisher");
  let last = await read();
  const measure = async (item: string, add: (device: number) => void): Promise<void> => {
    for (let device = 0; device < devices; device++) {
      add(device);
      if (device % 50 === 49) await broker.settled();
      publisher.take();
    }
    const now = await read();
    const [real, charged] = [(now[0] - last[0]) / devices, (now[1] - last[1]) / devices];
    last = now;
    const text = `${item}: ${Math.round(real)} bytes, charged ${Math.round(charged)}`;
    context.diagnostic(text);
    assert.ok(charged > real * 0.7 && charged < real * 1.7, text);
  };
  const connect = (device: number): MemoryClient => {
    const client = broker.stream();
    client.connect(`device-${device}`, persistent);
    return client;
  };
  await measure("session", (device) => connect(device).disconnect());
  await measure("three subscriptions", (device) => {
    const client = connect(device);
    for (const filter of ["all", `d/${device}/#`, `own/${device}`]) client.subscribe(filter);
    client.disconnect();
  });
  await measure("queue", (device) => publisher.publish(`own/${device}`, "x", { qos: 1 }));
  await measure("queued message", (device) => publisher.publish(`own/${device}`, "x", { qos: 1 }));
  await measure("newest value", (device) => publisher.publish(`d/${device}/value`, "x", { qos: 1 }));
  await measure("large state", (device) => publisher.publish(`l/${device}`, "x".repeat(999), { retain: true }));
  await measure("small state", (device) => publisher.publish(`s/${device}/a`, "x".repeat(64), { retain: true }));
  await measure("connected client", (device) => {
    const client = connect(devices + device);
    client.subscribe(`echo/${device}`);
    client.publish(`echo/${device}`, "x", { qos: 1 });
    client.peer.onBytes = () => {};
  });
});
