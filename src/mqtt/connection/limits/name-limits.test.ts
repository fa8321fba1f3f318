import assert from "node:assert/strict";
import { test } from "node:test";
import { connectOutcome } from "../../../../test/fixtures/shard/connect-outcome.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import type { Will } from "../../../foundation/protocol/mod.ts";

// What a client chooses once, and the broker keeps with each message or for as long as a session lasts.

const persistent = { cleanStart: false, properties: { sessionExpiryInterval: 1000 } };

async function connected(broker: MemoryBroker, clientId: string, change = {}): Promise<MemoryClient> {
  const client = broker.stream();
  client.connect(clientId, change);
  await broker.settled();
  return client;
}

function willOf(topic: string, payload: string): { readonly will: Will } {
  return { will: { topic, payload: Buffer.from(payload), qos: 1, retain: false, properties: {} } };
}

test("a client identifier that is too long is refused with 0x85", async () => {
  await using broker = new MemoryBroker({ max_client_id_bytes: 30 });
  assert.deepEqual((await connected(broker, "x".repeat(30))).words(), ["connack"]);
  assert.deepEqual((await connected(broker, "\u00e9".repeat(16))).words(), ["refused 133"]);
  assert.deepEqual((await connected(broker, "x".repeat(31), { version: 4 })).words(), ["refused 133"]);
});

test("a shared subscription with a name that is too long is refused", async () => {
  await using broker = new MemoryBroker();
  const client = await connected(broker, "c");
  client.subscribe(`$share/${"g".repeat(1024)}/t`);
  client.subscribe(`$share/${"g".repeat(1025)}/t`);
  await broker.settled();
  assert.deepEqual(client.words(), ["connack", "suback 2", "suback 143"]);
});

test("wills have a limit until they are removed; a reconnect with a new will needs no more capacity", async () => {
  await using broker = new MemoryBroker({ max_queued_bytes: 3000 });
  const { statistics } = broker.shard;
  const first = await connected(broker, "a", { ...persistent, ...willOf("t", "x".repeat(2000)) });
  assert.deepEqual(first.words(), ["connack"]);
  assert.equal(await connectOutcome(broker, await connected(broker, "b", willOf("t", "x".repeat(2000)))), "closed");
  const again = await connected(broker, "a", { ...persistent, ...willOf("t", "y".repeat(2000)) });
  assert.deepEqual(again.words(), ["connack present"]);
  again.disconnect();
  await broker.settled();
  assert.equal(statistics.willBytes, 0);
  assert.deepEqual((await connected(broker, "b", willOf("t", "x".repeat(2000)))).words(), ["connack"]);
});

test("the topic of a will is bound by the limits of the listener", async () => {
  await using broker = new MemoryBroker({ max_topic_bytes: 10 });
  assert.deepEqual((await connected(broker, "a", willOf("0123456789", ""))).words(), ["connack"]);
  assert.deepEqual((await connected(broker, "b", willOf("0123456789a", ""))).words(), ["refused 144"]);
});
