import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { DurableBroker } from "../../../../test/fixtures/shard/durable-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";

const update = "update".padEnd(200_000, "x");
const names = Array.from({ length: 20 }, (_, number) => `device-${number}`);

/** Queues messages for absent clients. */
async function queue(broker: DurableBroker, clientIds: readonly string[], payloads: readonly string[]): Promise<void> {
  for (const clientId of clientIds) {
    const client = await broker.persistent(clientId);
    client.subscribe(clientIds.join(), { qos: 1 });
    await broker.words(client, 2);
    client.disconnect();
  }
  const publisher = await broker.persistent("publisher");
  for (const payload of payloads) publisher.publish(clientIds.join(), payload, { qos: 1 });
  await broker.words(publisher, 1 + payloads.length);
}

async function fetch(broker: DurableBroker, client: MemoryClient, count: number): Promise<string[]> {
  const payloads: string[] = [];
  while (payloads.length < count) {
    await broker.settled();
    for (const packet of client.take()) {
      if (packet.type !== "publish") continue;
      payloads.push(Buffer.from(packet.payload).toString());
      client.answer("puback", packet.packetId);
    }
  }
  return payloads;
}

/** Returns a broker whose memory for reads is held by a client that is still downloading. */
async function exhausted(folder: string): Promise<DurableBroker> {
  const broker = await DurableBroker.start(folder, 0, { max_read_ahead_bytes: 65_536 });
  const { memory } = broker.shard.statistics;
  mock.getter(memory, "hasRoomForReads", () => false);
  Object.defineProperty(memory, "allowanceBytes", { get: () => 2000, set: () => {} });
  await queue(broker, ["slow"], [update]);
  await broker.words(await broker.persistent("slow"), 2);
  return broker;
}

test("a stored update for a fleet is in memory once, until the last acknowledgement", async () => {
  using folder = testFolder();
  await using broker = await DurableBroker.start(folder.path);
  const { statistics, sessions } = broker.shard;
  await queue(broker, names, [update]);
  const devices = await Promise.all(names.map((name) => broker.persistent(name)));
  while (devices.some(({ inbox }) => inbox.length < 2)) await broker.settled();
  await broker.advance(2);
  assert.equal(new Set(names.map((name) => sessions.get(name)?.outbox?.publication(0)?.bytes)).size, 1);
  assert.equal(Math.round(statistics.memory.readBytes / update.length), 1);
  for (const device of devices) assert.deepEqual(await fetch(broker, device, 1), [update]);
  await broker.settled();
  await broker.advance(1);
  assert.equal(statistics.memory.readBytes, 0);
});

test("shared and small messages keep their order and content, whichever device has read them first", async () => {
  using folder = testFolder();
  await using broker = await DurableBroker.start(folder.path);
  const payloads = Array.from({ length: 600 }, (_, number) => `${number}`.padEnd(number % 3 === 0 ? 10 : 3000));
  await queue(broker, ["a", "b", "c"], payloads);
  const devices = [await broker.persistent("a"), await broker.persistent("b"), await broker.persistent("c")];
  for (const device of devices.toReversed()) assert.deepEqual(await fetch(broker, device, 600), payloads);
});

test("a backend gets a long queue at its own pace while slow devices hold the memory", async () => {
  using folder = testFolder();
  await using broker = await exhausted(folder.path);
  const payloads = Array.from({ length: 1000 }, (_, number) => `${number}`);
  await queue(broker, ["backend"], payloads);
  assert.deepEqual(await fetch(broker, await broker.persistent("backend"), 1000), payloads);
});

test("a large message among small messages waits for memory, instead of using up the reserve", async () => {
  using folder = testFolder();
  await using broker = await exhausted(folder.path);
  await queue(broker, ["mixed"], [update, ...Array.from({ length: 200 }, () => "small")]);
  const mixed = await broker.persistent("mixed");
  while (broker.shard.statistics.memory.waitingReaders === 0 && mixed.inbox.length === 1) await broker.advance(0.1);
  assert.equal(mixed.inbox.length, 1);
  (await broker.persistent("slow", 0, { cleanStart: true })).disconnect();
  await broker.advance(1);
  assert.equal((await fetch(broker, mixed, 201))[0], update);
});
