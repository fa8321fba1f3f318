import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { it } from "node:test";
import { ManualClock, SeededRandom } from "../../../foundation/base/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { publicationOf } from "../../../../test/fixtures/session/test-publication.ts";
import type { PacedChannel } from "../../../../test/fixtures/store/paced-ports.ts";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

/** Starts a publisher on shard 0, and a persistent subscriber on shard 1. No timer of a journal fires by itself. */
async function start(folder: string, { filter = "t/#", seed = 1, shards = 2 } = {}) {
  const pace = new ManualClock(0);
  const cluster = await DurableCluster.start({ folder, shards, seed, pace });
  const subscriber = await cluster.persistent(1, "subscriber");
  subscriber.subscribe(filter, { qos: 1 });
  const publisher = cluster.stream(0);
  publisher.connect("publisher");
  await cluster.settled();
  for (const client of [subscriber, publisher]) client.take();
  return { cluster, pace, subscriber, publisher, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

async function passes(cluster: DurableCluster, count = 40): Promise<void> {
  for (let pass = 0; pass < count; pass++) await cluster.pass();
}

async function next(cluster: DurableCluster, client: MemoryClient): Promise<string[]> {
  while (client.inbox.length === 0) await cluster.pass();
  return client.words();
}

/** Holds back the store's messages to a shard. Returns a function that releases them. */
function freeze(cluster: DurableCluster, shard: number): () => void {
  const channel = cluster.answers[shard] as PacedChannel;
  const { onSent } = channel;
  channel.onSent = () => {};
  return () => {
    channel.onSent = onSent;
    for (let left = channel.waiting; left > 0; left--) onSent();
  };
}

/** Connects a client, and returns the payloads of its queue. */
async function fetchAll(cluster: DurableCluster, shard: number, clientId: string): Promise<string[]> {
  const client = await cluster.persistent(shard, clientId);
  const payloads: string[] = [];
  while (client.inbox.length > 0) {
    for (const packet of client.take()) {
      if (packet.type !== "publish") continue;
      payloads.push(Buffer.from(packet.payload).toString());
      client.answer("puback", packet.packetId);
    }
    await cluster.settled();
  }
  return payloads;
}

/** Returns the queues that clients would have if the process were killed during this call. */
async function afterKill(folder: string, clientIds: readonly string[]): Promise<string[][]> {
  using copy = testFolder();
  cpSync(folder, copy.path, { recursive: true });
  await using cluster = await DurableCluster.start({ folder: copy.path, shards: 2, seed: 1 });
  const queues: string[][] = [];
  for (const clientId of clientIds) queues.push(await fetchAll(cluster, 0, clientId));
  return queues;
}

for (const filter of ["t/#", "$share/g/t/#"]) {
  it(`the PUBACK of a subscriber of ${filter} on another shard replaces the write`, async () => {
    using folder = testFolder();
    await using test = await start(folder.path, { filter });
    const { cluster, publisher, subscriber } = test;
    const { commits } = cluster.server.statistics;
    publisher.publish("t/a", "one", { qos: 1 });
    assert.deepEqual(await next(cluster, subscriber), ["one qos1 #1"]);
    await passes(cluster);
    assert.deepEqual(publisher.words(), []);
    subscriber.answer("puback", 1);
    assert.deepEqual(await next(cluster, publisher), ["puback #1"]);
    assert.equal(cluster.server.statistics.commits, commits);
  });
}

it("a message for an offline session on another shard is durable after one commit", async () => {
  using folder = testFolder();
  await using test = await start(folder.path);
  const { cluster, publisher, subscriber } = test;
  subscriber.disconnect();
  await cluster.settled();
  const { commits } = cluster.server.statistics;
  publisher.publish("t/a", "one", { qos: 1 });
  assert.deepEqual(await next(cluster, publisher), ["puback #1"]);
  assert.deepEqual(await afterKill(folder.path, ["subscriber"]), [["one"]]);
  assert.equal(cluster.server.statistics.commits, commits + 1);
});

it("written messages move from an inbox to a queue in one commit, and survive a kill meanwhile", async () => {
  using folder = testFolder();
  await using test = await start(folder.path);
  const { cluster, pace, publisher, subscriber } = test;
  subscriber.disconnect();
  await cluster.settled();
  const { commits } = cluster.server.statistics;
  const payloads = ["one", "two", "three"];
  for (const payload of payloads) {
    publisher.publish("t/a", payload, { qos: 1, retain: true });
    await next(cluster, publisher);
    await passes(cluster);
  }
  assert.deepEqual(await afterKill(folder.path, ["subscriber"]), [payloads]);
  assert.equal(cluster.server.statistics.commits, commits + payloads.length);
  pace.advance(10);
  while (cluster.server.statistics.commits === commits + payloads.length) await cluster.pass();
  assert.deepEqual(await afterKill(folder.path, ["subscriber"]), [payloads]);
});

it("a device's retained state is forwarded live, and is durable at its PUBACK", async (context) => {
  using folder = testFolder();
  await using test = await start(folder.path);
  const { cluster, pace, publisher, subscriber } = test;
  const forwardedLive = context.mock.method(cluster.journals[0]?.log ?? assert.fail(), "forwardedLive");
  subscriber.disconnect();
  for (const payload of ["one", "two"]) {
    await cluster.advance(1);
    pace.advance(1000);
    publisher.publish("t/a", payload, { qos: 1, retain: true });
    await next(cluster, publisher);
  }
  assert.equal(forwardedLive.mock.callCount(), 1);
  assert.deepEqual(await afterKill(folder.path, ["subscriber"]), [["one", "two"]]);
});

it("a QoS 2 message from an inbox does not wait for the commit delay", async () => {
  using folder = testFolder();
  await using test = await start(folder.path);
  const { cluster, publisher, subscriber } = test;
  subscriber.subscribe("t/#", { qos: 2 });
  await next(cluster, subscriber);
  publisher.publish("t/a", "one", { qos: 2 });
  assert.deepEqual(await next(cluster, subscriber), ["one qos2 #1"]);
});

it("a frozen shard delays only the first PUBACK, and later delivers each message once", async () => {
  using folder = testFolder();
  await using test = await start(folder.path);
  const { cluster, pace, publisher, subscriber } = test;
  const thaw = freeze(cluster, 1);
  publisher.publish("t/a", "one", { qos: 1 });
  await passes(cluster);
  pace.advance(25);
  assert.deepEqual(await next(cluster, publisher), ["puback #1"]);
  publisher.publish("t/a", "two", { qos: 1 });
  assert.deepEqual(await next(cluster, publisher), ["puback #2"]);
  assert.deepEqual(await afterKill(folder.path, ["subscriber"]), [["one", "two"]]);
  thaw();
  while (subscriber.inbox.length < 2) await cluster.pass();
  await cluster.settled();
  assert.deepEqual(subscriber.words(), ["one qos1 #1", "two qos1 #2"]);
  assert.deepEqual(await afterKill(folder.path, ["subscriber"]), [["one", "two"]]);
});

it("the successor of a crashed shard gets the messages that were not confirmed", async () => {
  using folder = testFolder();
  await using test = await start(folder.path);
  const { cluster, publisher } = test;
  freeze(cluster, 1);
  publisher.publish("t/a", "one", { qos: 1 });
  await passes(cluster);
  cluster.crash(1);
  assert.deepEqual(await next(cluster, publisher), ["puback #1"]);
  assert.deepEqual(await afterKill(folder.path, ["subscriber"]), [["one"]]);
});

it("a message that no publisher would resend is written before it is delivered", async () => {
  using folder = testFolder();
  await using test = await start(folder.path);
  const { cluster, subscriber } = test;
  cluster.journals[0]?.forward([1], { what: 1, header: Buffer.alloc(0), publication: publicationOf("t/a", "one", 1) });
  cluster.journals[0]?.commit();
  assert.deepEqual(await next(cluster, subscriber), ["one qos1 #1"]);
  assert.deepEqual(await afterKill(folder.path, ["subscriber"]), [["one"]]);
});

it("a message is written before it is delivered while a redirect has to copy it", async () => {
  using folder = testFolder();
  await using test = await start(folder.path, { shards: 3 });
  const { cluster, publisher, subscriber } = test;
  const { commits } = cluster.server.statistics;
  const thaw = freeze(cluster, 2);
  cluster.journals[2]?.log.forwarded([2], { what: 6, header: Buffer.of(0, 0), publication: null });
  cluster.journals[2]?.commit();
  while (cluster.server.statistics.commits === commits) await cluster.pass();
  publisher.publish("t/a", "one", { qos: 1 });
  await next(cluster, subscriber);
  thaw();
  assert.equal(cluster.server.statistics.commits, commits + 2);
});

it("a shard with 2 MiB of unconfirmed messages writes the next message, which applies backpressure", async () => {
  using folder = testFolder();
  await using test = await start(folder.path);
  const { cluster, publisher } = test;
  const thaw = freeze(cluster, 1);
  for (let index = 0; index < 5; index++) publisher.publish("t/a", Buffer.alloc(512 * 1024), { qos: 1 });
  const [first] = await next(cluster, publisher);
  thaw();
  assert.equal(first, "puback #1");
});

it("after a kill at any point, queues have each acknowledged message once, in order and without gaps", async () => {
  for (let seed = 1; seed <= Number(process.env["TEST_LIVE_SEEDS"] ?? 4); seed++) {
    const random = new SeededRandom(seed);
    using folder = testFolder();
    await using test = await start(folder.path, { seed, shards: 3 });
    const { cluster, pace, subscriber } = test;
    const other = await cluster.persistent(2, "other");
    other.subscribe("t/#", { qos: 1 });
    const publishers = [0, 1, 2].map((shard) => ({ shard, client: cluster.stream(shard), sent: 0 }));
    for (const { shard, client } of publishers) client.connect(`p${shard}`);
    await cluster.settled();
    for (const client of [subscriber, other]) client.disconnect();
    await cluster.settled();
    const check = async (): Promise<void> => {
      const acknowledged = publishers.map(({ client }) => client.inbox.length - 1);
      for (const queue of await afterKill(folder.path, ["subscriber", "other"])) {
        for (const [shard, count] of acknowledged.entries()) {
          const own = queue.filter((payload) => payload.startsWith(`${shard}:`));
          const expected = Array.from({ length: Math.max(count, own.length) }, (_, index) => `${shard}:${index}`);
          assert.deepEqual(own, expected, `seed ${seed}`);
        }
      }
    };
    for (let round = 0; round < 3; round++) {
      const thaw = random.below(2) === 0 ? freeze(cluster, random.below(3)) : null;
      for (let step = 0; step < 40; step++) {
        const from = publishers[random.below(3)] as (typeof publishers)[number];
        from.client.publish("t/a", `${from.shard}:${from.sent++}`, { qos: random.below(8) === 0 ? 2 : 1 });
        await passes(cluster, 2 ** random.below(9) - 1);
        pace.advance(random.below(4));
      }
      await check().finally(() => thaw?.());
    }
    while (publishers.some(({ client, sent }) => client.inbox.length <= sent)) await cluster.pass();
    await check();
  }
});
