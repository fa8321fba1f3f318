// The rare paths of a stored queue. send-order.test.ts has the order of sending.
import assert from "node:assert/strict";
import { it } from "node:test";
import type { TopicName } from "../../../foundation/protocol/mod.ts";
import { jobs, kept, Pool } from "../../../../test/fixtures/shard/worker-pool.ts";
import type { Session } from "../session.ts";

const stored = { shards: 1, isDurable: true };
const slow = { properties: { ...kept, receiveMaximum: 1 } };
const will = {
  topic: "t" as TopicName,
  payload: Buffer.from("offline"),
  qos: 1,
  retain: true,
  properties: {},
} as const;
const expiring = { properties: { messageExpiryInterval: 5 } };

const readerOf = ({ shards }: Pool): Session => shards[0]?.sessions.get("reader") ?? assert.fail("no session");

async function withOfflineReader(...args: Parameters<typeof Pool.start>): Promise<Pool> {
  const pool = await Pool.start(...args);
  await pool.leave(await pool.connect("reader", 0, slow, ["t"]));
  return pool;
}

async function swept(pool: Pool, seconds: number): Promise<void> {
  await pool.broker.advance(seconds);
  do await pool.settled();
  while (pool.shards[0]?.sessions.isSweeping === true);
}

for (const shards of [1, 2])
  it(`after a restart, a status follows its will, and other QoS 0 passes the queue (${shards} shards)`, async () => {
    await using before = await withOfflineReader({ ...stored, shards });
    await before.publish(jobs(600));
    (await before.connect("device", 1, { will })).peer.end();
    await swept(before, 1);
    await using pool = await Pool.start({ ...stored, shards }, {}, before);
    const reader = await pool.connect("reader", 0, slow);
    (await pool.connect("device", 1, { will })).publish("t", "online", { retain: true });
    (await pool.connect("bystander", 1)).publish("t", "reading");
    await pool.settled();
    const texts = await pool.work(reader, 603);
    assert.deepEqual([texts.slice(0, 5).includes("reading"), texts.slice(-2)], [true, ["offline", "online"]]);
  });

it("messages that expire in a page that has been read are neither sent nor counted twice", async () => {
  await using pool = await withOfflineReader(stored);
  await pool.publish(jobs(100));
  await pool.publish(jobs(100, "late"), expiring);
  await pool.publish(["last"]);
  const reader = await pool.connect("reader", 0, slow);
  while (reader.inbox.length < 2) await pool.settled();
  await swept(pool, 10);
  assert.deepEqual([await pool.work(reader, 101), pool.dropped], [[...jobs(100), "last"], { expired: 100 }]);
});

it("a message that is not durable and that the store refuses is counted as dropped", async () => {
  await using pool = await withOfflineReader(stored);
  await pool.publish(["first"], { ...expiring, retain: true });
  const { queue, context, subscriptions } = readerOf(pool);
  const message = pool.shards[0]?.retained.get(will.topic) ?? assert.fail();
  Object.assign(context.journal, { admit: () => "full" });
  queue.put(Object.assign(message, { durable: false }), [...subscriptions][0] ?? assert.fail(), false);
  Reflect.deleteProperty(context.journal, "admit");
  assert.deepEqual([readerOf(pool).queued, Object.values(pool.dropped)], [1, [1]]);
});

it("a full queue that refuses its publishers keeps its objects", async () => {
  const limits = { when_queue_full: "refuse", max_in_mem_pending_messages: 2, max_in_db_pending_messages: 0 } as const;
  await using pool = await withOfflineReader(stored, limits);
  await pool.publish(jobs(2));
  assert.equal(readerOf(pool).queue.release(), "needed");
});

it("a queue keeps its objects while it is swept", async () => {
  await using pool = await withOfflineReader(stored);
  await pool.publish(jobs(2), expiring);
  const { queue } = readerOf(pool);
  assert.deepEqual([queue.reclaim(), queue.release()], [true, "busy"]);
  await swept(pool, 0);
});

it("a restored queue needs no sweep once it has been empty", async () => {
  await using before = await withOfflineReader(stored);
  await before.publish(jobs(2));
  await using pool = await Pool.start(stored, {}, before);
  await pool.work(await pool.connect("reader", 0, slow), 2);
  await pool.publish(jobs(3));
  assert.equal(readerOf(pool).queue.policies.needsNoIndex, true);
});

it("the index of wills is freed when the queue is empty", async () => {
  await using pool = await Pool.start(stored);
  const reader = await pool.connect("reader", 0, slow, ["t"]);
  await pool.publish(jobs(2));
  (await pool.connect("device", 0, { will })).peer.end();
  await pool.settled();
  assert.notEqual(readerOf(pool).willIndex, null);
  await pool.work(reader, 3);
  assert.equal(readerOf(pool).willIndex, null);
});

it("the unacknowledged bytes of a client that leaves stop counting", async () => {
  await using pool = await Pool.start(stored);
  const reader = await pool.connect("reader", 0, { properties: kept }, ["t"]);
  for (const text of jobs(4, "x".repeat(600_000))) await pool.publish([text]);
  const { totals } = readerOf(pool).context;
  assert.ok(totals.excessSentBytes > 0);
  await pool.leave(reader);
  assert.equal(totals.excessSentBytes, 0);
});

it("an idle client gets no outbox and no list of backlogs", async () => {
  await using pool = await Pool.start(stored);
  await pool.connect("reader", 0, slow, ["t"]);
  const reader = readerOf(pool);
  assert.deepEqual([reader.queue.pump(), reader.outbox], [false, null]);
  assert.equal(reader.context.order.backlogsOf(reader), reader.context.order.backlogsOf(reader));
});

/** A reader with a window of two, and a function that sends it a message as a stream does. */
async function withStream(pool: Pool, text: string) {
  await pool.publish([text], { topic: "source", retain: true });
  const client = await pool.connect("reader", 0, { properties: { receiveMaximum: 2, maximumPacketSize: 500 } }, ["t"]);
  const { queue, subscriptions } = readerOf(pool);
  const message = pool.shards[0]?.retained.get("source" as TopicName) ?? assert.fail();
  return { client, send: () => queue.sendDirectly(message, [...subscriptions][0] ?? assert.fail()) };
}

it("a stream's message takes a place in the window, and counts as delivered", async () => {
  await using pool = await Pool.start(stored);
  const { send } = await withStream(pool, "small");
  const { queue, context } = readerOf(pool);
  assert.deepEqual([queue.directRoom, send(), queue.directRoom, context.statistics.messagesDelivered], [2, 1, 1, 1]);
});

it("a stream's message that is too large for its reader frees its place in the window", async () => {
  await using pool = await Pool.start(stored);
  const { send } = await withStream(pool, "x".repeat(1000));
  assert.deepEqual([send(), readerOf(pool).inflight], [null, 0]);
});

it("a stream's message passes the queue, which keeps its order", async () => {
  await using pool = await Pool.start(stored);
  const { client, send } = await withStream(pool, "stream");
  await pool.publish(jobs(4));
  send();
  assert.deepEqual(await pool.work(client, 5), ["j0", "j1", "stream", "j2", "j3"]);
});

it("a stored QoS 2 message wakes its connection once, after the commit", async () => {
  await using pool = await Pool.start(stored);
  await pool.publish(["state"], { topic: "source", retain: true });
  await pool.connect("reader", 0, slow, ["t"]);
  const { queue, subscriptions, writer } = readerOf(pool);
  const message = pool.shards[0]?.retained.get("source" as TopicName) ?? assert.fail();
  let pumps = 0;
  Object.assign(writer ?? assert.fail(), { pumpLater: () => pumps++ });
  queue.deliver(message, [...subscriptions][0] ?? assert.fail(), false, 2);
  const before = pumps;
  await pool.settled();
  assert.deepEqual([before, pumps], [0, 1]);
});
