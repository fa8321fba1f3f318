// Handoffs from a node that reads the replicated log, but whose own commits make no progress.
import assert from "node:assert/strict";
import { test } from "node:test";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";

const persistent = { cleanStart: false, properties: { sessionExpiryInterval: 1000 } } as const;

async function start(folder: string): Promise<DurableCluster> {
  const cluster = await DurableCluster.start({ folder, shards: 3, seed: 5, leaseMilliseconds: 1e9 });
  for (const shard of [0, 1, 2]) Object.assign(cluster.network.carrier(shard), { isDistributed: true });
  return cluster;
}

/** Keeps the first shard from starting a commit. */
function stall({ journals: [journal = assert.fail()] }: DurableCluster): Disposable {
  journal.commit = () => {};
  return { [Symbol.dispose]: () => void Reflect.deleteProperty(journal, "commit") };
}

async function elapse(cluster: DurableCluster, milliseconds: number): Promise<void> {
  for (let passed = 0; passed < milliseconds; passed += 100) {
    for (let pass = 0; pass < 20; pass++) await cluster.pass();
    for (const journal of cluster.journals.slice(1)) await journal.settled();
    cluster.clock.advance(100);
  }
}

async function connect(cluster: DurableCluster, shard: number, milliseconds = 100) {
  const client = cluster.stream(shard);
  client.connect("c", persistent);
  await elapse(cluster, milliseconds);
  return client;
}

test("a client has one session after it has tried every node while its first session was uncommitted", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  {
    using _ = stall(cluster);
    for (const shard of [0, 1, 2]) await connect(cluster, shard, 1500);
  }
  for (let step = 0; step < 20; step++) await cluster.advance(0.1);
  assert.equal(cluster.shards.filter(({ sessions }) => sessions.get("c") !== null).length, 1);
  assert.deepEqual((await cluster.persistent(1, "c")).words(), ["connack present"]);
});

test("a cancelled handoff does not lose a message that the session shares with a bystander", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const [first, bystander] = [await cluster.persistent(0, "c"), await cluster.persistent(0, "bystander")];
  for (const client of [first, bystander]) client.subscribe("a", { qos: 2 });
  await cluster.settled();
  bystander.disconnect();
  (await cluster.persistent(0, "publisher")).publish("a", "shared", { qos: 2 });
  await cluster.settled();
  let last = first;
  {
    using _ = stall(cluster);
    first.answer("pubrec", 1);
    first.disconnect();
    await elapse(cluster, 100);
    // This connection starts a read of the queue, which waits for the commit of the PUBREC.
    await connect(cluster, 0);
    cluster.network.carrier(1).hold(0);
    await connect(cluster, 1);
    last = await connect(cluster, 0, 2500);
    cluster.network.carrier(1).release(0);
  }
  await cluster.settled();
  const resent = last.words();
  if (resent.some((word) => word.startsWith("shared"))) last.answer("pubrec", 1);
  await cluster.settled();
  assert.deepEqual((await cluster.persistent(0, "bystander")).words(), ["connack present", "shared qos2 #1"]);
  assert.deepEqual(resent, ["connack present", "pubrel #1"]);
});

test("after a cancelled handoff, the CONNACK of a new session still waits for the session's commit", async () => {
  using folder = testFolder();
  await using cluster = await DurableCluster.start({ folder: folder.path, shards: 3, seed: 5 });
  const last = cluster.stream(0);
  {
    using _ = stall(cluster);
    await connect(cluster, 0);
    await connect(cluster, 1);
    cluster.crash(1);
    last.connect("c", persistent);
    for (let pass = 0; pass < 50; pass++) await cluster.pass();
    assert.deepEqual(last.words(), []);
  }
  await cluster.replace();
  await cluster.settled();
  assert.deepEqual(last.words(), ["connack present"]);
});
