import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

const count = 60;

async function subscriber(broker: MemoryBroker, receiveMaximum: number): Promise<MemoryClient> {
  const client = broker.stream();
  client.connect(`window-${receiveMaximum}`, { properties: { receiveMaximum } });
  client.subscribe("images", { qos: 1 });
  await broker.settled();
  return client;
}

function acknowledge(client: MemoryClient): number {
  const messages = client.take().filter((packet) => packet.type === "publish");
  for (const { packetId } of messages) client.answer("puback", packetId);
  return messages.length;
}

/** Publishes three times as fast as a subscriber acknowledges, without advancing the clock. */
async function burst(broker: MemoryBroker) {
  const slow = await subscriber(broker, 1);
  const camera = broker.stream();
  camera.connect("camera");
  let received = 0;
  for (let number = 0; number < count; number++) {
    camera.publish("images", "x".repeat(20_000), { qos: 1 });
    await broker.settled();
    if (number % 3 === 0 && number < count / 2) received += acknowledge(slow);
  }
  return { slow, received, accepted: () => camera.inbox.length - 1 };
}

const smallQueue = { max_in_mem_pending_messages: 10 };

test("a burst of large messages waits for a subscriber that makes progress", async () => {
  await using broker = new MemoryBroker(smallQueue);
  const { slow, received } = await burst(broker);
  let total = received;
  for (let round = 0; round < 2 * count; round++) {
    total += acknowledge(slow);
    await broker.advance(0.01);
  }
  assert.equal(total, count);
});

test("a burst does not wait for a subscriber that has stopped", async () => {
  await using broker = new MemoryBroker(smallQueue);
  const { accepted } = await burst(broker);
  for (let round = 0; round < 20; round++) await broker.advance(0.1);
  assert.equal(accepted(), count);
});

test("a subscriber that stays too slow stops delaying the publisher", async () => {
  await using broker = new MemoryBroker(smallQueue);
  const { slow, accepted } = await burst(broker);
  for (let round = 0; round < 25; round++) {
    acknowledge(slow);
    await broker.advance(0.5);
  }
  assert.equal(accepted(), count);
});

test("a slow subscriber does not delay a burst for a prompt subscriber", async () => {
  await using broker = new MemoryBroker(smallQueue);
  const prompt = await subscriber(broker, 100);
  await burst(broker);
  assert.equal(acknowledge(prompt), count);
});
