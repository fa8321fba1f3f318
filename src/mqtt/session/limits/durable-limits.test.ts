import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { Limit } from "../mod.ts";
import { StoredPage } from "../../../storage/store/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { DurableBroker } from "../../../../test/fixtures/shard/durable-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

/** Sessions of these clients, whose clients have gone, subscribed to "d". */
async function away(broker: DurableBroker, clientIds: readonly string[]): Promise<void> {
  for (const clientId of clientIds) {
    const client = await broker.persistent(clientId);
    client.subscribe("d");
    await broker.words(client, 2);
    client.disconnect();
  }
  await broker.stored();
}

/** Publishes messages 0, 1, 2... of so many bytes, and waits for their acknowledgements. */
async function publish(broker: DurableBroker, count: number, bytes: number, topic = "d"): Promise<void> {
  const client = broker.stream();
  client.connect("publisher");
  await broker.words(client, 1);
  for (let index = 0; index < count; index++) client.publish(topic, String(index).padEnd(bytes), { qos: 1 });
  const answers = await broker.words(client, count);
  assert.equal(answers.filter((answer) => /^puback #\d+$/.test(answer)).length, count);
}

/** All filters that match the topic `d/1/2/3...` of so many levels below "d" by a name or "+" at each of them. */
function overlapping(levels: number): string[] {
  let filters = ["d"];
  for (let level = 1; level <= levels; level++) filters = filters.flatMap((head) => [`${head}/${level}`, `${head}/+`]);
  return filters;
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

/** The client comes back, and takes everything, message after message. */
async function drain(broker: DurableBroker, clientId: string, count: number): Promise<number[]> {
  const client = await broker.persistent(clientId);
  const received: number[] = [];
  while (received.length < count) {
    await broker.settled();
    received.push(...acknowledged(client));
  }
  return received;
}

/** The messages that came, which are acknowledged. */
function acknowledged(client: MemoryClient): number[] {
  const received: number[] = [];
  for (const packet of client.take()) {
    if (packet.type !== "publish") continue;
    received.push(Number(Buffer.from(packet.payload).toString()));
    client.answer("puback", packet.packetId);
  }
  return received;
}

describe("max_queued_bytes", () => {
  it("beyond it messages of persistent sessions wait on the disk alone, and none is dropped", async () => {
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path, 0, { max_queued_bytes: 4096 });
    await away(broker, ["a", "b"]);
    await broker.persistent("a", 1000, { properties: { sessionExpiryInterval: 1000, receiveMaximum: 1 } });
    await publish(broker, 30, 500);
    const { statistics } = broker.shard;
    assert.ok(statistics.queuedBytes <= 4096, `${statistics.queuedBytes} bytes in memory`);
    assert.ok((statistics.limitsReached[Limit.queuedBytes] ?? 0) > 0);
    for (const clientId of ["a", "b"]) assert.deepEqual(await drain(broker, clientId, 30), upTo(30));
    assert.equal(
      statistics.messagesDropped.reduce((sum, count) => sum + count),
      0,
    );
  });

  it("beyond it a session that ends with its connection loses messages, which are counted", async () => {
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path, 0, { max_queued_bytes: 4096 });
    const client = broker.stream();
    client.connect("passing", { properties: { receiveMaximum: 1 } });
    client.subscribe("d");
    await broker.words(client, 2);
    await publish(broker, 30, 500);
    assert.ok((broker.shard.statistics.messagesDropped[8] ?? 0) > 0);
  });
});

describe("max_retained_bytes", () => {
  it("refuses new messages, but neither existing ones from before it was lowered nor their replacements", async () => {
    using folder = testFolder();
    const retain = async (broker: DurableBroker, topics: readonly string[], payload: string): Promise<string[]> => {
      const client = broker.stream();
      client.connect("publisher");
      await broker.words(client, 1);
      for (const topic of topics) client.publish(topic, payload, { qos: 1, retain: true });
      return broker.words(client, topics.length);
    };
    {
      await using broker = await DurableBroker.start(folder.path);
      await retain(broker, ["a", "b", "c"], "old");
    }
    await using broker = await DurableBroker.start(folder.path, 0, { max_retained_bytes: 1024 });
    const { retained } = broker.shard;
    assert.equal(retained.count, 3);
    assert.deepEqual(await retain(broker, ["d"], "new"), ["puback #1 0x97"]);
    await retain(broker, ["a"], "a longer one");
    assert.equal(retained.get(topicName("a"))?.payload.toString(), "a longer one");
    assert.equal(retained.count, 3);
  });
});

describe("max_read_ahead_bytes", () => {
  const limit = 65_536;

  it("applies to all sessions that reconnect concurrently, and each gets everything in order", async () => {
    using folder = testFolder();
    const clientIds = ["a", "b", "c", "d"];
    await using broker = await DurableBroker.start(folder.path, 0, { max_read_ahead_bytes: limit });
    await away(broker, clientIds);
    await publish(broker, 200, 1000);
    const { statistics } = broker.shard;
    const properties = { sessionExpiryInterval: 1000, receiveMaximum: 1 };
    const clients: MemoryClient[] = [];
    for (const clientId of clientIds) clients.push(await broker.persistent(clientId, 1000, { properties }));
    let most = 0;
    const received = clients.map((): number[] => []);
    while (received.some(({ length }) => length < 200)) {
      await broker.settled();
      const sent = clientIds.reduce((sum, id) => sum + (broker.shard.sessions.get(id)?.outbox?.sentBytes ?? 0), 0);
      most = Math.max(most, statistics.queuedBytes + sent);
      for (const [index, client] of clients.entries()) received[index]?.push(...acknowledged(client));
    }
    for (const numbers of received) assert.deepEqual(numbers, upTo(200));
    assert.ok(most > 0 && most <= limit, `${most} bytes in memory`);
    assert.ok((statistics.limitsReached[Limit.readAhead] ?? 0) >= clientIds.length);
  });
});

describe("queues of persistent sessions", () => {
  it("hold max_in_mem_pending_messages and max_in_db_pending_messages; the newest is dropped and counted", async () => {
    using folder = testFolder();
    const settings = { max_in_mem_pending_messages: 10, max_in_db_pending_messages: 20 };
    await using broker = await DurableBroker.start(folder.path, 0, settings);
    await away(broker, ["a"]);
    await publish(broker, 40, 10);
    assert.equal(broker.shard.statistics.messagesDropped[1], 10);
    assert.deepEqual(await drain(broker, "a", 30), upTo(30));
  });

  it("hold max_queued_bytes_per_session, on the disk and in memory together", async () => {
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path, 0, { max_queued_bytes_per_session: 20_000 });
    await away(broker, ["a"]);
    await publish(broker, 40, 1000);
    const dropped = broker.shard.statistics.messagesDropped[2] ?? 0;
    assert.ok(dropped > 20 && dropped < 40, `${dropped} dropped`);
    assert.deepEqual(await drain(broker, "a", 40 - dropped), upTo(40 - dropped));
  });

  it("hold fewer messages that thousands of subscription identifiers go with, which are part of each", async () => {
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path, 0, {
      max_queued_bytes_per_session: 100_000,
      copy_per_subscription_id: false,
    });
    const client = await broker.persistent("a");
    const options = { qos: 1, noLocal: false, retainAsPublished: false, retainHandling: 0 } as const;
    const entries = overlapping(10).map((filter) => ({ filter, ...options }));
    client.send({ type: "subscribe", packetId: 1, entries, properties: { subscriptionIdentifiers: [7] } });
    await broker.words(client, 1);
    client.disconnect();
    await broker.stored();
    await publish(broker, 40, 10, "d/1/2/3/4/5/6/7/8/9/10");
    // Four bytes on the disk for each of 1024 identifiers, and eight in memory.
    assert.equal(broker.shard.statistics.messagesDropped[2], 40 - 11);
    assert.deepEqual(await drain(broker, "a", 11), upTo(11));
    assert.equal(broker.shard.statistics.queuedBytes, 0);
  });

  it("continue if a write during the read becomes durable before the read returns", async () => {
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path, 0, { max_in_mem_pending_messages: 4 });
    const properties = { sessionExpiryInterval: 1000, receiveMaximum: 1 };
    const client = await broker.persistent("slow", 1000, { properties });
    client.subscribe("d", { qos: 1 });
    await broker.words(client, 2);
    const { journal } = broker;
    const read = journal.readPage.bind(journal);
    journal.readPage = async () => {
      journal.readPage = read;
      await journal.settled();
      return new StoredPage(new Uint8Array(0), (wall) => wall);
    };
    await publish(broker, 20, 10);
    const received: number[] = [];
    for (let tries = 0; received.length < 20 && tries < 100; tries++) {
      await broker.stored();
      while (broker.shard.sessions.get("slow")?.durable?.loading === true) await broker.settled();
      received.push(...acknowledged(client));
    }
    assert.deepEqual(received, upTo(20));
  });
});

describe("an offline session", () => {
  it("frees its empty outbox, and later messages still arrive in order", async () => {
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path, 0, {});
    await away(broker, ["drained", "waiting"]);
    await publish(broker, 3, 10);
    await drain(broker, "drained", 3);
    await broker.stored();
    await away(broker, ["drained"]);
    assert.equal(broker.shard.sessions.get("drained")?.outbox, null);
    await publish(broker, 2, 10);
    assert.deepEqual(await drain(broker, "drained", 2), [0, 1]);
    assert.deepEqual(await drain(broker, "waiting", 5), [0, 1, 2, 0, 1]);
  });
});
