import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { BreakableStore } from "../../../../test/fixtures/store/breakable-store.ts";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

/** A full store, a publisher on the first shard, and two persistent subscribers on the last shard. */
async function start(shards: number, filter = "t", receiveMaximum = 500, node: { leaseMilliseconds?: number } = {}) {
  const stack = new AsyncDisposableStack();
  const folder = stack.use(testFolder()).path;
  const store = await BreakableStore.open(folder);
  const storePace = new ManualClock();
  const cluster = stack.use(
    await DurableCluster.start({
      folder,
      store,
      storePace,
      shards,
      seed: 1,
      ...node,
      settings: { newest_value_only: ["level"] },
    }),
  );
  const properties = { sessionExpiryInterval: 1000, receiveMaximum };
  const subscriber = await cluster.persistent(shards - 1, "subscriber", { properties });
  const bystander = await cluster.persistent(shards - 1, "bystander");
  subscriber.subscribe(filter);
  bystander.subscribe("other");
  bystander.subscribe("t/both");
  const connect = async (clientId: string, version: 4 | 5 = 5): Promise<MemoryClient> => {
    const client = cluster.stream(0);
    client.connect(clientId, { version });
    await cluster.settled();
    client.take();
    return client;
  };
  const publisher = await connect("publisher");
  const resize = async (bytes: number): Promise<void> => {
    store.reportedSize = bytes;
    while (cluster.journals.some(({ state }) => state !== (bytes === 0 ? "open" : "full"))) {
      storePace.advance(1000);
      await cluster.settled();
    }
  };
  await resize(2e12);
  subscriber.take();
  bystander.take();
  const publish = async (topic: string, from = publisher): Promise<void> => {
    from.publish(topic, "m", { qos: 1 });
    await cluster.settled();
  };
  /** Acknowledges the messages that have arrived, and returns their payloads. */
  const acknowledge = async (client = subscriber): Promise<string[]> => {
    const messages = client.take().filter((packet) => packet.type === "publish");
    for (const { packetId } of messages) client.answer("puback", packetId);
    await cluster.settled();
    return messages.map(({ payload }) => Buffer.from(payload).toString());
  };
  return Object.assign(stack, { cluster, publisher, subscriber, bystander, connect, resize, publish, acknowledge });
}

for (const shards of [1, 2]) {
  describe(`QoS 1 for connected persistent subscribers on a full store (shards: ${shards})`, () => {
    it("is acknowledged when all subscribers have acknowledged, and is not written", async () => {
      await using site = await start(shards, "t/#");
      const { committedBytes } = site.cluster.server.statistics;
      await site.publish("t/both");
      assert.deepEqual(await site.acknowledge(), ["m"]);
      assert.deepEqual(site.publisher.words(), []);
      await site.acknowledge(site.bystander);
      assert.deepEqual(site.publisher.words(), ["puback #1"]);
      assert.equal(site.cluster.server.statistics.committedBytes, committedBytes);
    });

    it("delivers and acknowledges a burst beyond the Receive Maximum in order", async () => {
      await using site = await start(shards);
      const publisher = await site.connect("burst", 4);
      const { committedBytes } = site.cluster.server.statistics;
      const numbers = Array.from({ length: 2000 }, (_, index) => `${index + 1}`);
      for (const number of numbers) publisher.publish("t", number, { qos: 1 });
      const received: string[] = [];
      for (let round = 0; round < 10; round++) received.push(...(await site.acknowledge()));
      assert.deepEqual(received, numbers);
      assert.deepEqual(
        publisher.words(),
        numbers.map((number) => `puback #${number}`),
      );
      assert.equal(site.cluster.server.statistics.committedBytes, committedBytes);
    });

    it("is refused if the subscriber disconnects first, and while the subscriber is offline", async () => {
      await using site = await start(shards);
      const old = await site.connect("old", 4);
      await site.publish("t");
      await site.publish("t", old);
      site.subscriber.peer.end();
      await site.cluster.settled();
      await site.cluster.advance(0.2);
      await site.publish("t");
      assert.deepEqual(site.publisher.words(), ["puback #1 0x97", "puback #2 0x97"]);
      await site.cluster.advance(1);
      assert.deepEqual([old.words(), old.closed], [[], true]);
    });

    it("is refused while a subscriber hangs, which delays no other publisher", async () => {
      await using site = await start(shards);
      const other = await site.connect("other");
      await site.publish("t");
      await site.publish("other", other);
      await site.acknowledge(site.bystander);
      assert.deepEqual([site.publisher.words(), other.words()], [[], ["puback #1"]]);
      await site.cluster.advance(6);
      await site.publish("t");
      assert.deepEqual(site.publisher.words(), ["puback #1 0x97", "puback #2 0x97"]);
      assert.deepEqual(await site.acknowledge(), ["m"]);
      await site.publish("t");
      await site.acknowledge();
      assert.deepEqual(site.publisher.words(), ["puback #3"]);
    });

    it("keeps at most 16 MB for a subscriber", async () => {
      await using site = await start(shards);
      for (let count = 0; count < 20; count++) site.publisher.publish("t", Buffer.alloc(1_000_000), { qos: 1 });
      // Large packets take an unknown number of turns.
      while ((site.cluster.shards[0]?.statistics.messagesPublished ?? 0) < 20) await site.cluster.pass();
      await site.cluster.settled();
      assert.equal(site.cluster.shards[shards - 1]?.sessions.get("subscriber")?.load, 16);
    });

    it("still waits for the subscriber after the store has recovered", async () => {
      await using site = await start(shards);
      await site.publish("t");
      await site.resize(0);
      await site.publish("t");
      assert.deepEqual(site.publisher.words(), []);
      site.subscriber.answer("puback", 1);
      await site.cluster.settled();
      assert.deepEqual(site.publisher.words(), ["puback #1", "puback #2"]);
    });

    it("acknowledges a replaced newest value only with the value that replaces it", async () => {
      await using site = await start(shards, "level", 1);
      for (const value of ["1", "2", "3"]) site.publisher.publish("level", value, { qos: 1 });
      await site.cluster.settled();
      assert.deepEqual([await site.acknowledge(), site.publisher.words()], [["1"], ["puback #1"]]);
      assert.deepEqual([await site.acknowledge(), site.publisher.words()], [["3"], ["puback #2", "puback #3"]]);
    });

    it("does not extend to QoS 2 and new retained messages", async () => {
      await using site = await start(shards);
      site.publisher.publish("t", "m", { qos: 2 });
      site.publisher.publish("t", "m", { qos: 1, retain: true });
      await site.cluster.settled();
      assert.deepEqual([site.publisher.words(), site.subscriber.words()], [["pubrec #1 0x97", "puback #2 0x97"], []]);
    });
  });
}

it("a full store delivers nothing that it refuses because of an offline session on another shard", async () => {
  await using site = await start(2);
  const watcher = await site.connect("watcher");
  watcher.subscribe("t");
  site.subscriber.disconnect();
  await site.cluster.settled();
  watcher.take();
  await site.publish("t");
  assert.deepEqual([site.publisher.words(), watcher.words()], [["puback #1 0x97"], []]);
  const back = await site.cluster.persistent(1, "subscriber");
  await site.publish("t");
  await site.acknowledge(back);
  assert.deepEqual([site.publisher.words(), watcher.words()], [["puback #2"], ["m qos1 #1"]]);
});

it("a full store refuses a message whose subscriber's shard crashes", async () => {
  await using site = await start(2);
  await site.publish("t");
  site.cluster.crash(1);
  while (site.publisher.inbox.length === 0) await site.cluster.pass();
  assert.deepEqual(site.publisher.words(), ["puback #1 0x97"]);
});

it("a full store acknowledges a shared group's message only if its member does", async () => {
  await using site = await start(1, "$share/g/t");
  await site.publish("t");
  await site.acknowledge();
  await site.publish("t");
  site.subscriber.peer.end();
  await site.cluster.settled();
  await site.cluster.advance(0.2);
  assert.deepEqual(site.publisher.words(), ["puback #1", "puback #2 0x97"]);
});

it("a full replicated store waits for the PUBACK of a subscriber on another node", async () => {
  await using site = await start(2, "t", 500, { leaseMilliseconds: 1e9 });
  await site.publish("t");
  assert.deepEqual(site.publisher.words(), []);
  assert.deepEqual(await site.acknowledge(), ["m"]);
  assert.deepEqual(site.publisher.words(), ["puback #1"]);
});
