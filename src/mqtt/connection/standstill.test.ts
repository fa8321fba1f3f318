import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBroker } from "../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../test/fixtures/shard/memory-client.ts";
import type { ConnectPacket, Will } from "../../foundation/protocol/mod.ts";

async function connected(
  broker: MemoryBroker,
  clientId: string,
  change: Partial<ConnectPacket>,
): Promise<MemoryClient> {
  const client = broker.stream();
  client.connect(clientId, change);
  await broker.settled();
  client.take();
  return client;
}

/** The process goes on after so many seconds: its timers come first, then what has arrived meanwhile. */
async function goOnAfter(broker: MemoryBroker, seconds: number): Promise<void> {
  broker.clock.standStill(seconds * 1000);
  await broker.advance(0.1);
}

test("a client that pinged while the process stalled stays, and one that did not is closed", async () => {
  await using broker = new MemoryBroker();
  const alive = await connected(broker, "alive", { keepAlive: 4 });
  const lost = await connected(broker, "lost", { keepAlive: 4 });
  alive.send({ type: "pingreq" });
  await goOnAfter(broker, 8);
  await broker.advance(2);
  assert.deepEqual([alive.closed, alive.words(), lost.closed], [false, ["pingresp"], true]);
});

test("a client that has pinged stays connected even if the process stalls again immediately", async () => {
  await using broker = new MemoryBroker();
  const alive = await connected(broker, "alive", { keepAlive: 4 });
  const lost = await connected(broker, "lost", { keepAlive: 4 });
  for (let time = 0; time < 3; time++) {
    alive.send({ type: "pingreq" });
    await goOnAfter(broker, 8);
  }
  await broker.advance(2);
  assert.deepEqual([alive.closed, lost.closed], [false, true]);
});

test("a machine that always lags still disconnects silent clients", async () => {
  await using broker = new MemoryBroker();
  const lost = await connected(broker, "lost", { keepAlive: 4 });
  for (let time = 0; time < 20; time++) await goOnAfter(broker, 1);
  assert.equal(lost.closed, true);
});

test("a CONNECT that arrived while the process stalled gets a CONNACK", async () => {
  await using broker = new MemoryBroker();
  const client = broker.stream();
  client.connect("c");
  await goOnAfter(broker, 60);
  assert.deepEqual(client.words(), ["connack"]);
});

test("the delayed will of a client that reconnected while the process stalled is not published", async () => {
  await using broker = new MemoryBroker();
  const watcher = await connected(broker, "watcher", {});
  watcher.subscribe("wills");
  const will: Will = { topic: "wills", payload: Buffer.from("gone"), qos: 0, retain: false, properties: {} };
  const session = { cleanStart: false, properties: { sessionExpiryInterval: 1000 } };
  const delayed = { ...will, properties: { willDelayInterval: 5 } };
  const client = await connected(broker, "c", { ...session, will: delayed });
  client.peer.end();
  await broker.settled();
  watcher.take();
  broker.stream().connect("c", session);
  await goOnAfter(broker, 20);
  await broker.advance(2);
  assert.deepEqual(watcher.words(), []);
});
