import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { DropReason } from "../../session/mod.ts";
import { OutputReserve } from "./output-reserve.ts";

const ownBytesMax = 131_072;
const payload = "x".repeat(10_000);

async function connected(broker: MemoryBroker, clientId: string, keepAlive = 0): Promise<MemoryClient> {
  const client = broker.stream();
  client.connect(clientId, { keepAlive });
  client.subscribe(`${clientId}/#`);
  await broker.settled();
  client.take();
  return client;
}

function limited(bytesMax: number): MemoryBroker {
  return new MemoryBroker({
    max_output_bytes_per_connection: ownBytesMax,
    max_output_bytes_hard: 2 * ownBytesMax,
    max_output_burst_bytes: bytesMax,
  });
}

test("a burst of QoS 0 messages above a client's own limit reaches it whole", async () => {
  await using broker = limited(10_000_000);
  const [client, publisher] = [await connected(broker, "c"), await connected(broker, "publisher")];
  client.peer.stalled = true;
  for (let round = 0; round < 3; round++) {
    for (let index = 0; index < 400; index++) publisher.publish("c/burst", payload);
    await broker.settled();
    client.peer.drain();
    await broker.settled();
    assert.equal(client.take().length, 400, `round ${round}`);
  }
});

test("clients that do not read share the reserve, and are sent no more than it has", async () => {
  const bytesMax = 1_000_000;
  await using broker = limited(bytesMax);
  const slow = [];
  for (let number = 0; number < 5; number++) slow.push(await connected(broker, `c${number}`));
  const publisher = await connected(broker, "publisher");
  for (const client of slow) client.peer.stalled = true;
  for (let index = 0; index < 200; index++) {
    for (let number = 0; number < 5; number++) publisher.publish(`c${number}/burst`, payload);
    if (index % 10 === 0) await broker.settled();
  }
  await broker.settled();
  const own = 5 * (ownBytesMax + payload.length + 20);
  const waiting = [...broker.shard.context.connections].reduce((bytes, { outputBytes }) => bytes + outputBytes, 0);
  assert.ok(waiting > own + bytesMax * 0.7 && waiting <= own + bytesMax, `${waiting} bytes wait`);
  assert.ok((broker.shard.statistics.messagesDropped[DropReason.slowConsumer] as number) > 500);
});

test("a lower limit of what waits for a client holds for those that are connected", async () => {
  await using broker = new MemoryBroker({
    max_output_bytes_per_connection: 10 * ownBytesMax,
    max_output_bytes_hard: 20 * ownBytesMax,
    max_output_burst_bytes: 0,
  });
  const [client, publisher] = [await connected(broker, "c"), await connected(broker, "publisher")];
  client.peer.stalled = true;
  Object.assign(broker.shard.context.settings, { outputBytesMax: ownBytesMax });
  for (let index = 0; index < 200; index++) publisher.publish("c/burst", payload);
  await broker.settled();
  const waiting = Math.max(...[...broker.shard.context.connections].map(({ outputBytes }) => outputBytes));
  assert.ok(waiting < 2 * ownBytesMax, `${waiting} bytes wait`);
});

test("a client that is sent a burst is still listened to", async () => {
  await using broker = limited(10_000_000);
  const [client, publisher] = [await connected(broker, "c", 10), await connected(broker, "publisher")];
  client.peer.stalled = true;
  for (let index = 0; index < 100; index++) publisher.publish("c/burst", payload);
  for (let pings = 0; pings < 5; pings++) {
    await broker.advance(8);
    client.send({ type: "pingreq" });
    await broker.settled();
  }
  client.peer.drain();
  await broker.settled();
  assert.deepEqual([client.take().length, client.closed], [105, false]);
});

test("the reserve gives a client the capacity that other clients have drained or released", () => {
  let now = 0;
  const settings = { outputBytesMax: 10, outputBurstBytesMax: 100 };
  const reserve = new OutputReserve({ settings, now: () => now });
  const [one, two, three] = [{ outputBytes: 60 }, { outputBytes: 40 }, { outputBytes: 20 }];
  assert.deepEqual([reserve.lend(one), reserve.lend(two), reserve.lend(three)], [true, false, true]);
  one.outputBytes = 5;
  now++;
  assert.deepEqual([reserve.lend(two), reserve.lentTo(one), reserve.lentTo(two)], [true, 0, 30]);
  two.outputBytes = 55;
  assert.equal(reserve.lend(two), true);
  three.outputBytes = 55;
  assert.equal(reserve.lend(three), false);
  reserve.forget(two);
  assert.equal(reserve.lend(three), true);
});
