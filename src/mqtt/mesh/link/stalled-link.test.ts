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
