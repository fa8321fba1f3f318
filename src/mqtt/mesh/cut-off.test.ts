import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../foundation/base/mod.ts";
import { topicName } from "../../foundation/protocol/mod.ts";
import { BreakableStore } from "../../../test/fixtures/store/breakable-store.ts";
import { testFolder } from "../../../test/fixtures/store/journal-kind.ts";
import { DurableCluster } from "../../../test/fixtures/shard/durable-cluster.ts";

// A machine that is cut off from the others of its cluster, which may take over its sessions.

const options = { shards: 2, seed: 3, leaseMilliseconds: 3000 };

test("a node whose lease has expired acknowledges nothing, and QoS 0 continues", async () => {
  using folder = testFolder();
  await using cluster = await DurableCluster.start({ ...options, folder: folder.path });
  const client = cluster.stream(0);
  client.connect("c");
  client.subscribe("t", { qos: 0 });
  client.publish("nobody", "before", { qos: 1 });
  await cluster.advance(2);
  assert.deepEqual(client.words(), ["connack", "suback 0", "puback #2 0x10"]);
  await cluster.advance(1);
  client.publish("nobody", "refused", { qos: 1 });
  client.publish("nobody", "refused", { qos: 2 });
  client.publish("t", "goes on");
  const lasting = await cluster.persistent(0, "lasting");
  assert.deepEqual(client.words(), ["puback #3 0x83", "pubrec #4 0x83", "goes on qos0"]);
  assert.deepEqual(lasting.words(), []);
  cluster.server.lease?.extend(10_000);
  client.publish("nobody", "again", { qos: 1 });
  await cluster.advance(1);
  assert.deepEqual(lasting.words(), ["connack"]);
  assert.deepEqual(client.words(), ["puback #5 0x10"]);
});

test("clients whose sessions others may have taken over are sent away, with their wills kept for these", async () => {
  using folder = testFolder();
  await using cluster = await DurableCluster.start({ ...options, folder: folder.path });
  const watcher = cluster.stream(1);
  watcher.connect("watcher");
  watcher.subscribe("will", { qos: 0 });
  const will = { topic: "will", payload: Buffer.from("gone"), qos: 0, retain: false, properties: {} } as const;
  const lasting = await cluster.persistent(0, "lasting", { will });
  await cluster.advance(4);
  assert.deepEqual(lasting.words(), ["connack"]);
  const { lease } = cluster.server;
  assert.ok(lease !== null);
  lease.isTaken = true;
  await cluster.advance(1);
  assert.deepEqual(lasting.words(), ["disconnect 0x9c"]);
  assert.deepEqual(watcher.words(), ["connack", "suback 0"]);
  // Nobody had taken them over. As long as the lease is over, who is away would not get the will.
  lease.isTaken = false;
  await cluster.advance(3);
  assert.deepEqual(watcher.words(), []);
  lease.extend(100_000);
  await cluster.advance(2);
  assert.deepEqual(watcher.words(), ["gone qos0"]);
});

test("a will that waits because its node is partitioned is published even if its client reconnects", async () => {
  using folder = testFolder();
  await using cluster = await DurableCluster.start({ ...options, folder: folder.path });
  const watcher = cluster.stream(1);
  watcher.connect("watcher");
  watcher.subscribe("will", { qos: 0 });
  const will = { topic: "will", payload: Buffer.from("gone"), qos: 0, retain: false, properties: {} } as const;
  const lasting = await cluster.persistent(0, "lasting", { will });
  await cluster.advance(4);
  lasting.peer.end();
  await cluster.settled();
  await cluster.advance(1);
  assert.deepEqual(watcher.words(), ["connack", "suback 0"]);
  cluster.server.lease?.extend(100_000);
  await cluster.persistent(0, "lasting");
  assert.deepEqual(watcher.words(), ["gone qos0"]);
});

test("a reconnecting client gets no Session Present for a session that is not stored yet", async () => {
  using folder = testFolder();
  await using cluster = await DurableCluster.start({ ...options, folder: folder.path });
  cluster.server.detach(0);
  const [first, second] = [cluster.stream(0), cluster.stream(0)];
  for (const client of [first, second]) {
    client.connect("c", { cleanStart: false, properties: { sessionExpiryInterval: 1000 } });
    for (let passes = 0; passes < 50; passes++) await cluster.pass();
  }
  // It could not stop in order without its store.
  cluster.crash(0);
  assert.equal(first.closed, true);
  assert.deepEqual(second.words(), []);
});

test("the retained message that is committed last wins, also if the batches between nodes are late", async () => {
  using folder = testFolder();
  const retainedAt = ({ shards }: DurableCluster): string[] =>
    shards.map(({ retained }) => Buffer.from(retained.get(topicName("t"))?.payload ?? []).toString());
  const race = async (): Promise<string[]> => {
    await using cluster = await DurableCluster.start({ shards: 2, seed: 3, folder: folder.path });
    const clients = [1, 0].map((shard) => {
      Object.assign(cluster.network.carrier(shard), { isDistributed: true });
      const client = cluster.stream(shard);
      client.connect(`at ${shard}`);
      return client;
    });
    await cluster.settled();
    for (const shard of [0, 1]) cluster.network.setBusy(shard, true);
    // The change with the later mesh timestamp is committed first.
    for (let count = 0; count < 10; count++) clients[0]?.publish("t", "first", { qos: 1, retain: true });
    await cluster.settled();
    clients[1]?.publish("t", "second", { qos: 1, retain: true });
    await cluster.settled();
    for (let seconds = 0; seconds < 5; seconds++) await cluster.advance(1);
    for (const shard of [0, 1]) cluster.network.setBusy(shard, false);
    await cluster.settled();
    return retainedAt(cluster);
  };
  assert.deepEqual(await race(), ["second", "second"]);
  await using again = await DurableCluster.start({ shards: 2, seed: 3, folder: folder.path });
  assert.deepEqual(retainedAt(again), ["second", "second"]);
});

for (const [who, properties] of [
  ["without a stored session", {}],
  ["with a stored session", { sessionExpiryInterval: 1 }],
] as const) {
  test(`the QoS 2 will of a client ${who} arrives once if its node loses its lease and then fails`, async () => {
    using folder = testFolder();
    await using cluster = await DurableCluster.start({ ...options, folder: folder.path });
    const watcher = cluster.stream(1);
    watcher.connect("watcher");
    watcher.subscribe("will", { qos: 2 });
    const will = { topic: "will", payload: Buffer.from("gone"), qos: 2, retain: false, properties: {} } as const;
    const device = cluster.stream(0);
    device.connect("device", { will, keepAlive: 10, properties });
    await cluster.settled();
    await cluster.advance(4);
    watcher.take();
    device.peer.destroy();
    await cluster.advance(2);
    assert.deepEqual(watcher.words(), []);
    cluster.crash(0);
    // The crashed shard keeps running, and its journal would never settle.
    cluster.journals[0] = cluster.journals[1] ?? assert.fail();
    cluster.server.lease?.extend(cluster.clock.now() + 100_000);
    await cluster.replace();
    for (let second = 0; second < 20; second++) await cluster.advance(1);
    assert.deepEqual(watcher.words(), ["gone qos2 #1"]);
  });
}

test("a QoS 2 will does not wait for space in a full store, because its node can still commit", async () => {
  using folder = testFolder();
  const store = await BreakableStore.open(folder.path);
  const storePace = new ManualClock();
  await using cluster = await DurableCluster.start({ ...options, folder: folder.path, store, storePace });
  const watcher = await cluster.persistent(1, "watcher");
  watcher.subscribe("will", { qos: 2 });
  const will = { topic: "will", payload: Buffer.from("gone"), qos: 2, retain: false, properties: {} } as const;
  const device = cluster.stream(0);
  device.connect("device", { will });
  await cluster.settled();
  store.reportedSize = Number.MAX_SAFE_INTEGER;
  while (cluster.journals.some(({ state }) => state !== "full")) {
    storePace.advance(1000);
    await cluster.settled();
  }
  watcher.take();
  device.peer.destroy();
  await cluster.advance(1);
  assert.deepEqual(watcher.words(), ["gone qos2 #1"]);
});

/** Replaces a shard, as the next owner of its slot does. */
async function failOver(cluster: DurableCluster, shard: number): Promise<void> {
  cluster.crash(shard);
  const successor = await cluster.replace();
  // A crashed shard keeps running, and its journal would never settle.
  for (const each of cluster.journals.keys())
    if (cluster.hasCrashed(each)) cluster.journals[each] = cluster.journals[successor] ?? assert.fail();
  await cluster.settled();
}

for (const [what, cleanStart, failures] of [
  ["resumes its session", false, 1],
  ["returns with Clean Start", true, 1],
  ["returns after its slot has moved again", false, 2],
] as const) {
  test(`a node failure publishes the will of an absent persistent client, but not of one that ${what}`, async () => {
    using folder = testFolder();
    await using cluster = await DurableCluster.start({ ...options, leaseMilliseconds: 1e6, folder: folder.path });
    for (const name of ["returning", "absent"]) {
      const will = { topic: name, payload: Buffer.from(name), qos: 0, retain: true, properties: {} } as const;
      await cluster.persistent(0, name, { will, keepAlive: 10 });
    }
    await failOver(cluster, 0);
    for (let second = 0; second < 12; second++) await cluster.advance(1);
    // Successors take the slots in turn.
    if (failures === 2) for (const shard of [1, 2]) await failOver(cluster, shard);
    await cluster.advance(1);
    const client = await cluster.persistent(failures === 2 ? 3 : 1, "returning", { cleanStart });
    client.subscribe("#", { qos: 0 });
    await cluster.settled();
    assert.deepEqual(client.words().slice(1), ["suback 0"]);
    for (let second = 0; second < 5; second++) await cluster.advance(1);
    assert.deepEqual(client.words(), ["absent qos0"]);
  });
}
