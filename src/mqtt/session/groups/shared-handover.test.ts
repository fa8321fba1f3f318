import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { describe, it } from "node:test";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { DurableBroker } from "../../../../test/fixtures/shard/durable-broker.ts";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

const payloads = Array.from({ length: 30 }, (_, index) => `m${index}`);

async function away(broker: DurableBroker, clientId: string, filter: string): Promise<void> {
  const client = await broker.persistent(clientId);
  client.subscribe(filter, { qos: 1 });
  await broker.words(client, 2);
  client.disconnect();
  await broker.stored();
}

/** With affinity, the messages of a connected member wait in its own queue. */
const sticky = { shared_subscription_mode: "sticky", max_in_mem_pending_messages: 4 } as const;

async function hanging(broker: DurableBroker, clientId: string): Promise<MemoryClient> {
  const properties = { sessionExpiryInterval: 1000, receiveMaximum: 1 };
  const client = await broker.persistent(clientId, 1000, { properties });
  client.subscribe("$share/g/t", { qos: 1 });
  await broker.words(client, 2);
  return client;
}

/** Acknowledges what comes until so many have come, and nothing comes any more; answers the payloads. */
async function takeAll(broker: DurableBroker, client: MemoryClient, count = payloads.length): Promise<string[]> {
  const taken: string[] = [];
  // A page that is read from the disk may take many turns on a busy machine.
  for (let quiet = 0; quiet < 3 || taken.length < count; quiet++) {
    await broker.stored();
    for (const packet of client.take()) {
      if (packet.type !== "publish") continue;
      taken.push(Buffer.from(packet.payload).toString());
      client.answer("puback", packet.packetId);
      quiet = 0;
    }
  }
  return taken;
}

describe("what waits on the disk for a member of a shared group", () => {
  it("is handed over once, and stays with others that have it, if the member comes and goes meanwhile", async () => {
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path, 0, sticky);
    const first = await hanging(broker, "flapping");
    for (const clientId of ["one", "two"]) await away(broker, clientId, "t");
    const publisher = broker.stream();
    publisher.connect("publisher");
    for (const payload of payloads) publisher.publish("t", payload, { qos: 1 });
    await broker.words(publisher, payloads.length + 1);

    const reading = Promise.withResolvers<void>();
    const limiter = Promise.withResolvers<void>();
    const { journal } = broker;
    const read = journal.readQueue.bind(journal);
    journal.readQueue = async (request) => {
      const messages = await read(request);
      reading.resolve();
      await limiter.promise;
      return messages;
    };
    const member = await broker.persistent("member");
    member.subscribe("$share/g/t", { qos: 1 });
    await broker.words(member, 2);
    first.disconnect();
    await reading.promise;
    const second = await broker.persistent("flapping");
    assert.deepEqual(await takeAll(broker, second, 25), payloads.slice(5));
    second.disconnect();
    await broker.stored();
    limiter.resolve();

    assert.deepEqual(await takeAll(broker, member, 5), payloads.slice(0, 5));
    for (const clientId of ["one", "two"]) {
      const client = await broker.persistent(clientId);
      assert.deepEqual(await takeAll(broker, client), payloads, clientId);
      client.disconnect();
      await broker.stored();
    }
  });

  it("is gone after a crash during the handover if its client has made a clean start", async () => {
    using folder = testFolder();
    {
      await using broker = await DurableBroker.start(folder.path, 0, sticky);
      await hanging(broker, "replacement");
      const publisher = broker.stream();
      publisher.connect("publisher");
      for (const payload of payloads) publisher.publish("t", payload, { qos: 1 });
      await broker.words(publisher, payloads.length + 1);
      // The process ends before anything is read.
      broker.journal.readQueue = () => new Promise(() => {});
      const client = await broker.persistent("replacement", 1000, { cleanStart: true });
      assert.deepEqual(client.words(), ["connack"]);
    }
    await using broker = await DurableBroker.start(folder.path);
    await away(broker, "member", "$share/g/t");
    const publisher = broker.stream();
    publisher.connect("publisher");
    for (const payload of payloads) publisher.publish("t", payload, { qos: 1 });
    await broker.words(publisher, payloads.length + 1);
    assert.deepEqual(await takeAll(broker, await broker.persistent("member")), payloads);
    assert.equal(broker.shard.router.subscriptionCount, 1);
  });

  it("stays with it at QoS 2 if it may have got it before a crash, also if it has been back since", async () => {
    using first = testFolder();
    using second = testFolder();
    using third = testFolder();
    const properties = { sessionExpiryInterval: 1000 };
    {
      await using broker = await DurableBroker.start(first.path);
      const client = await broker.persistent("c", 1000, { properties: { ...properties, receiveMaximum: 2 } });
      client.subscribe("$share/g/t");
      const publisher = broker.stream();
      publisher.connect("publisher");
      for (const payload of ["1", "2", "3"]) publisher.publish("t", payload, { qos: 2 });
      assert.deepEqual(await broker.words(client, 4), ["connack", "suback 2", "1 qos2 #1", "2 qos2 #2"]);
      await broker.stored();
      // What a crash at this moment would leave.
      cpSync(first.path, second.path, { recursive: true });
    }
    {
      await using broker = await DurableBroker.start(second.path);
      const client = await broker.persistent("c", 1000, { properties: { ...properties, receiveMaximum: 1 } });
      assert.deepEqual(await broker.words(client, 2), ["connack present", "1 qos2 #1 dup"]);
      await broker.stored();
      cpSync(second.path, third.path, { recursive: true });
    }
    await using broker = await DurableBroker.start(third.path);
    const member = await broker.persistent("member", 9999);
    member.subscribe("$share/g/t");
    await broker.stored();
    await broker.advance(1001);
    assert.deepEqual(await broker.words(member, 3), ["connack", "suback 2", "3 qos2 #1"]);
  });

  it("stays with it at QoS 2 even if its session has been handed to another shard since the crash", async () => {
    using first = testFolder();
    using second = testFolder();
    const start = (folder: string): Promise<DurableCluster> => DurableCluster.start({ folder, shards: 2, seed: 1 });
    const properties = { sessionExpiryInterval: 1000, receiveMaximum: 1 };
    {
      await using cluster = await start(first.path);
      const client = await cluster.persistent(0, "c", { properties });
      client.subscribe("$share/g/t");
      await cluster.settled();
      const publisher = cluster.stream(0);
      publisher.connect("publisher");
      for (const payload of ["1", "2"]) publisher.publish("t", payload, { qos: 2 });
      await cluster.settled();
      assert.deepEqual(client.words(), ["connack", "suback 2", "1 qos2 #1"]);
      cpSync(first.path, second.path, { recursive: true });
    }
    {
      await using cluster = await start(second.path);
      const client = cluster.stream(1);
      client.connect("c", { cleanStart: false, properties });
      while (cluster.shards[1]?.router.subscriptionCount === 0) await cluster.pass();
      client.peer.destroy();
      await cluster.settled();
      assert.equal(cluster.shards[1]?.sessions.get("c")?.online, false);
    }
    await using cluster = await start(second.path);
    const member = await cluster.persistent(0, "member", { properties: { sessionExpiryInterval: 9999 } });
    member.subscribe("$share/g/t");
    await cluster.settled();
    await cluster.advance(1001);
    while (member.inbox.length < 3) await cluster.settled();
    assert.deepEqual(member.words(), ["connack", "suback 2", "2 qos2 #1"]);
  });
});
