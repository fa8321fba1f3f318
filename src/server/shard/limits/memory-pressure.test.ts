// Queues and clients when the memory budget is nearly used up. test/system/limits/memory-budget.test.ts fills a real
// heap.
import assert from "node:assert/strict";
import { it } from "node:test";
import { MemoryLedger, MemoryUse } from "../../../foundation/base/mod.ts";
import type { PublishPacket, TopicName } from "../../../foundation/protocol/mod.ts";
import { DurableBroker } from "../../../../test/fixtures/shard/durable-broker.ts";
import { MemoryBroker, type Shard } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { MemoryCluster } from "../../../../test/fixtures/shard/memory-cluster.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";

const persistent = { cleanStart: false, properties: { sessionExpiryInterval: 9999 } };
const expiring = (seconds: number): Partial<PublishPacket> => ({ properties: { messageExpiryInterval: seconds } });

function fill({ memory: { ledger } }: Shard, part: number): void {
  while (ledger.filled < part) ledger.charge(100_000);
}

async function join(broker: MemoryBroker | MemoryCluster, id: string, shard = 0): Promise<MemoryClient> {
  const client = broker.stream(shard);
  client.connect(id, id.startsWith("device") ? persistent : {});
  for (const filter of id.startsWith("device") ? ["all/#", id] : [id, id]) client.subscribe(filter);
  while (client.inbox.length < 3) await broker.settled();
  return client;
}

async function startFleet(...args: Parameters<typeof DurableBroker.start>): Promise<DurableBroker> {
  const broker = await DurableBroker.start(...args);
  for (const id of ["device1", "device2"]) (await join(broker, id)).disconnect();
  return broker;
}

/** Returns the length of each device's queue once its sweeps have ended. Fails if a queue is not dormant. */
async function dormantQueues(broker: DurableBroker, seconds: number): Promise<number[]> {
  const { sessions } = broker.shard;
  for (const step of [0, seconds, 1]) {
    await broker.advance(step);
    do await broker.stored();
    while (sessions.isSweeping);
  }
  const devices = ["device1", "device2"].map((id) => sessions.get(id) ?? assert.fail(id));
  assert.ok(devices.every(({ isDormant }) => isDormant));
  return devices.map(({ queued }) => queued);
}

it("dormant queues lose their expired messages on time, even after a restart", async () => {
  using folder = testFolder();
  {
    await using broker = await startFleet(folder.path);
    const publisher = await join(broker, "publisher");
    for (const seconds of [10, 200, 900]) publisher.publish("all", "x", { qos: 1, ...expiring(seconds) });
    publisher.publish("device1", "x", { qos: 1, ...expiring(100) });
    assert.deepEqual(await dormantQueues(broker, 1), [4, 3]);
    assert.deepEqual(await dormantQueues(broker, 10), [3, 2]);
  }
  await using broker = await DurableBroker.start(folder.path, 150);
  assert.deepEqual(await dormantQueues(broker, 1), [2, 2]);
  assert.deepEqual(await dormantQueues(broker, 60), [1, 1]);
});

for (const [settings, kept] of [
  [{ newest_value_only: ["all"] as string[] }, ["5"]],
  [{ when_queue_full: "drop_newest" }, ["1", "2"]],
  [{ when_queue_full: "drop_oldest" }, ["4", "5"]],
  [{ when_queue_full: "refuse" }, ["1", "2"]],
] as const) {
  it(`without memory to wake them, queues still apply ${JSON.stringify(settings)}`, async () => {
    using folder = testFolder();
    const limits = { max_in_mem_pending_messages: 2, max_in_db_pending_messages: 0 };
    await using broker = await startFleet(folder.path, 0, { ...limits, ...settings });
    const publisher = await join(broker, "publisher");
    fill(broker.shard, 0.97);
    for (const text of "12345") publisher.publish("all", text, { qos: 1 });
    assert.deepEqual(await dormantQueues(broker, 1), [kept.length, kept.length]);
    const words = await broker.words(await broker.persistent("device1"), 1 + kept.length);
    assert.deepEqual(
      words.slice(1).map((word) => word[0]),
      kept,
    );
  });
}

it("a client that returns before the sweep of its dormant queue gets only the newest value", async () => {
  using folder = testFolder();
  await using broker = await startFleet(folder.path, 0, { newest_value_only: ["all"] });
  const publisher = await join(broker, "publisher");
  fill(broker.shard, 0.7);
  for (const text of "123") publisher.publish("all", text, { qos: 1 });
  await broker.stored();
  const device = await broker.persistent("device1");
  do await broker.stored();
  while (broker.shard.sessions.isSweeping);
  await broker.advance(1);
  assert.deepEqual(await broker.words(device, 2), ["connack present", "3 qos1 #3"]);
});

it("woken queues become dormant when other data needs their memory", async () => {
  using folder = testFolder();
  await using broker = await startFleet(folder.path, 0, { newest_value_only: ["all"] });
  (await join(broker, "publisher")).publish("all", "x", { qos: 1 });
  await broker.stored();
  assert.equal(broker.shard.sessions.get("device1")?.isDormant, false);
  fill(broker.shard, 0.7);
  assert.deepEqual(await dormantQueues(broker, 3), [1, 1]);
});

for (const shard of [0, 1]) {
  it(`without a store, a publisher on shard ${shard} is refused before a message is dropped for the budget`, async () => {
    await using broker = new MemoryCluster({ shards: 2, seed: 1 });
    (await join(broker, "device")).disconnect();
    const publisher = await join(broker, "publisher", shard);
    publisher.publish("device", "kept", { qos: 1 });
    await broker.settled();
    fill(broker.shards[0] as Shard, 1.02);
    await broker.advance(1);
    publisher.take();
    publisher.publish("device", "refused", { qos: 1 });
    publisher.publish("publisher", "bystander", { qos: 1 });
    await broker.settled();
    assert.deepEqual(publisher.words().toSorted(), ["bystander qos1 #1", "puback #4 0x97", "puback #5"]);
    const device = await join(broker, "device");
    await broker.settled();
    assert.ok(device.words().includes("kept qos1 #1"));
  });
}

it("all memory returns to the budget when the data is gone", async () => {
  await using broker = new MemoryBroker({ newest_value_only: ["all/value"] });
  const before = broker.shard.memory.ledger.sample();
  (await join(broker, "device1")).disconnect();
  const client = await join(broker, "device2");
  for (const text of ["x", "x".repeat(2_000_000), ""]) client.publish("all/value", text, { qos: 1, retain: true });
  client.publish("all", "waits");
  await broker.settled();
  client.disconnect();
  await broker.settled();
  await broker.advance(10_001);
  assert.deepEqual(broker.shard.memory.ledger.sample(), before);
});

it("a message for a session that is ending leaves no charge behind", async () => {
  await using broker = new MemoryBroker();
  const publisher = await join(broker, "publisher");
  const before = broker.shard.memory.ledger.sample();
  const client = await join(broker, "client");
  // So many subscriptions are removed in the background.
  for (let filter = 0; filter < 600; filter++) client.subscribe(`many/${filter}`);
  while (client.inbox.length < 603) await broker.settled();
  client.disconnect();
  publisher.publish("many/599", "x", { qos: 1 });
  await broker.settled();
  await broker.advance(20);
  assert.deepEqual(broker.shard.memory.ledger.sample(), before);
});

it("a long queue stops only its own publishers on another shard, until its client has emptied it", async () => {
  await using broker = new MemoryCluster({ shards: 2, seed: 1 });
  (await join(broker, "device")).disconnect();
  await join(broker, "bystander");
  const publisher = await join(broker, "publisher", 1);
  const publish = async (topic: string): Promise<string> => {
    await broker.advance(1);
    publisher.take();
    publisher.publish(topic, "x".repeat(20_000), { qos: 1 });
    await broker.settled();
    return publisher.words().join();
  };
  fill(broker.shards[0] as Shard, 0.96);
  assert.equal(await publish("device"), "puback #3");
  assert.equal(await publish("device"), "puback #4 0x97");
  assert.equal(await publish("bystander"), "puback #5");
  await join(broker, "device");
  assert.equal(await publish("device"), "puback #6");
});

it("the queues of larger nodes do not use up the budget of a small node", async () => {
  await using broker = new MemoryBroker();
  broker.shard.statistics.otherShards.queuedBytes = 2 ** 50;
  const device = broker.stream();
  device.connect("device", persistent);
  await broker.settled();
  assert.deepEqual(device.words(), ["connack"]);
});

it("a device can return with its delayed will when the budget is used up", async () => {
  await using broker = new MemoryBroker();
  const will = { topic: "gone" as TopicName, payload: Buffer.from("x"), qos: 0, retain: false } as const;
  const connect = async (): Promise<string[]> => {
    const client = broker.stream();
    client.connect("device", { ...persistent, will: { ...will, properties: { willDelayInterval: 60 } } });
    await broker.settled();
    return client.words();
  };
  await connect();
  fill(broker.shard, 1.02);
  assert.deepEqual(await connect(), ["connack present"]);
});

it("restored data beyond the budget extends the budget only until it is deleted", () => {
  const ledger = new MemoryLedger({ heapBytes: 100, totalBytes: 100 });
  ledger.charge(120);
  ledger.restored();
  assert.ok(ledger.admits(MemoryUse.client, 15));
  ledger.charge(-120);
  assert.ok(ledger.admits(MemoryUse.client, 100));
  assert.ok(!ledger.admits(MemoryUse.client, 101));
});

for (const shard of [0, 1]) {
  it(`near the budget, only the clean subscriber that stops acknowledging loses messages (shard ${shard})`, async () => {
    await using broker = new MemoryCluster({ shards: 2, seed: 1 });
    const [stuck, healthy] = [broker.stream(0), broker.stream(0)];
    stuck.connect("stuck", { properties: { receiveMaximum: 1 } });
    healthy.connect("healthy");
    for (const client of [stuck, healthy]) client.subscribe("data");
    const publisher = await join(broker, "publisher", shard);
    const { statistics } = broker.shards[0] as Shard;
    fill(broker.shards[0] as Shard, 0.951);
    await broker.advance(1);
    for (const client of [publisher, healthy]) client.take();
    for (let number = 1; number <= 30; number++) {
      publisher.publish("data", "x".repeat(100_000), { qos: 1 });
      await broker.advance(1);
      await broker.settled();
      assert.deepEqual([publisher.words(), healthy.take().length], [[`puback #${number + 2}`], 1]);
      healthy.answer("puback", number);
    }
    assert.ok(statistics.queuedBytes < 1_500_000, `${statistics.queuedBytes} bytes are queued`);
  });
}
