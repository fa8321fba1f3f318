import assert from "node:assert/strict";
import { test } from "node:test";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";

/** A publisher whose link to a clean subscriber has stalled, with one acknowledged message in transit. */
async function stalledLink() {
  const stack = new AsyncDisposableStack();
  const folder = stack.use(testFolder()).path;
  const cluster = stack.use(await DurableCluster.start({ folder, shards: 2, seed: 5, leaseMilliseconds: 3000 }));
  const link = { isStalled: false, progress: 0 };
  const progress = (): number => (link.isStalled ? link.progress : ++link.progress);
  Object.assign(cluster.network.carrier(0), { isDistributed: true, progress });
  const elapse = async (milliseconds: number): Promise<void> => {
    for (let passed = 0; passed < milliseconds; passed += 100) await cluster.advance(0.1);
  };
  const [publisher, bystander, subscriber] = [cluster.stream(0), cluster.stream(0), cluster.stream(1)];
  for (const [name, client] of Object.entries({ publisher, bystander, subscriber })) client.connect(name);
  subscriber.subscribe("a", { qos: 0 });
  await cluster.settled();
  await elapse(200);
  for (const client of [publisher, bystander, subscriber]) client.take();
  link.isStalled = true;
  cluster.network.carrier(1).hold(0);
  publisher.publish("a", "in transit", { qos: 1 });
  await elapse(500);
  publisher.publish("a", "waits", { qos: 1 });
  await elapse(500);
  assert.deepEqual(publisher.words(), ["puback #1"]);
  return { cluster, link, elapse, publisher, bystander, subscriber, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

test("a message for a subscriber behind a stalled link is acknowledged when the link has recovered", async () => {
  await using site = await stalledLink();
  site.bystander.publish("b", "", { qos: 1 });
  await site.elapse(100);
  assert.deepEqual(site.bystander.words(), ["puback #1 0x10"]);
  site.link.isStalled = false;
  site.cluster.network.carrier(1).release(0);
  await site.elapse(200);
  assert.deepEqual(site.publisher.words(), ["puback #2"]);
  assert.deepEqual(site.subscriber.words(), ["in transit qos0", "waits qos0"]);
});

test("an isolated node refuses the message that has waited, and counts the message that it may lose", async () => {
  await using site = await stalledLink();
  await site.elapse(2000);
  assert.deepEqual(site.publisher.words(), ["puback #2 0x83"]);
  assert.equal(site.cluster.shards[0]?.statistics.messagesAtRisk, 1);
});

test("a client's next message does not take the inbox while its QoS 0 will is behind a stalled link", async () => {
  using folder = testFolder();
  await using cluster = await DurableCluster.start({
    folder: folder.path,
    shards: 2,
    seed: 5,
    leaseMilliseconds: 60_000,
  });
  const link = { isStalled: false, progress: 0 };
  const progress = (): number => (link.isStalled ? link.progress : ++link.progress);
  Object.assign(cluster.network.carrier(0), { isDistributed: true, progress });
  const elapse = async (seconds: number): Promise<void> => {
    for (let tick = 0; tick < seconds * 10; tick++) await cluster.advance(0.1);
  };
  const stored = { cleanStart: false, properties: { sessionExpiryInterval: 3600 } };
  const [older, newer, watcher] = [cluster.stream(0), cluster.stream(0), cluster.stream(1)];
  const will = { topic: "status", payload: Buffer.from("offline"), qos: 0, retain: false, properties: {} } as const;
  older.connect("device", { ...stored, will });
  watcher.connect("watcher", stored);
  watcher.subscribe("status", { qos: 1 });
  await elapse(0.5);
  watcher.take();
  link.isStalled = true;
  cluster.network.carrier(1).hold(0);
  newer.connect("device", stored);
  newer.publish("status", "online", { qos: 1 });
  await elapse(4);
  link.isStalled = false;
  cluster.network.carrier(1).release(0);
  await elapse(1);
  assert.deepEqual(watcher.words(), ["offline qos0", "online qos1 #1"]);
});
