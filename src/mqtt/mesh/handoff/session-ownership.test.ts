import assert from "node:assert/strict";
import { test } from "node:test";
import type { Hooks } from "../../hooks/mod.ts";
import { connectOutcome } from "../../../../test/fixtures/shard/connect-outcome.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { MemoryCluster } from "../../../../test/fixtures/shard/memory-cluster.ts";
import { LinkState } from "../link/link-state.ts";

const hooks: Hooks = { authenticate: ({ userName }) => ({ kind: "accepted", userName }) };
const options = {
  shards: 3,
  seed: 5,
  hooks,
  settings: { session_ownership: true } as const,
};
const persistent = { cleanStart: false, properties: { sessionExpiryInterval: 1000 } } as const;
const will = { topic: "status", payload: Buffer.from("offline"), qos: 0, retain: true, properties: {} } as const;
const refused = ["refused 135"];

type Change = Parameters<MemoryClient["connect"]>[1];

function begin(cluster: MemoryCluster, shard: number, userName: string | null, change: Change = {}): MemoryClient {
  const client = cluster.stream(shard);
  client.connect("c", { userName, ...change });
  return client;
}

async function connect(...given: Parameters<typeof begin>): Promise<MemoryClient> {
  const client = begin(...given);
  await given[0].settled();
  return client;
}

async function watch(cluster: MemoryCluster): Promise<MemoryClient> {
  const watcher = cluster.stream(1);
  watcher.connect("watcher");
  watcher.subscribe("status", { qos: 0 });
  await cluster.settled();
  watcher.take();
  return watcher;
}

for (const [name, change] of [
  ["resumes", persistent],
  ["discards", { ...persistent, cleanStart: true }],
] as const) {
  test(`a user who ${name} its session wins against simultaneous attempts of another user`, async () => {
    using folder = testFolder();
    await using cluster = await DurableCluster.start({ ...options, folder: folder.path });
    await connect(cluster, 0, "backend", persistent);
    for (let round = 0; round < 27; round++) {
      const others = [begin(cluster, Math.floor(round / 3) % 3, "meter", { will })];
      const own = begin(cluster, (round + 1) % 3, "backend", change);
      for (let step = 0; step < round % 7; step++) {
        others.push(begin(cluster, (step + Math.floor(round / 9)) % 3, step % 2 === 0 ? "meter" : null));
        await cluster.pass();
      }
      await cluster.settled();
      assert.deepEqual(own.words(), [change.cleanStart ? "connack" : "connack present"], `round ${round}`);
      for (const other of others)
        assert.match(await connectOutcome(cluster, other), /^(?:refused 135|closed)$/, `round ${round}`);
    }
  });
}

test("an earlier attempt of another user that arrives late does not get a session that its user replaces", async () => {
  await using cluster = new MemoryCluster(options);
  await connect(cluster, 0, "backend");
  cluster.network.carrier(0).hold(1);
  const other = await connect(cluster, 1, "meter");
  const own = await connect(cluster, 2, "backend");
  cluster.network.carrier(0).release(1);
  await cluster.settled();
  assert.deepEqual([own.words(), await connectOutcome(cluster, other)], [["connack"], "closed"]);
});

test("of several users who connect with a new client identifier concurrently, exactly one is accepted", async () => {
  await using cluster = new MemoryCluster(options);
  const clients = [0, 1, 2, 2, 1, 0].map((shard, index) => begin(cluster, shard, `user-${index}`));
  await cluster.settled();
  assert.deepEqual(clients.flatMap((client) => client.words()).toSorted(), ["connack", ...Array(5).fill(refused[0])]);
});

test("refused attempts do not get the session's user banned for flapping, but its own connections do", async () => {
  const settings = { ...options.settings, max_connects_per_client: 3, ban_seconds: 600 };
  await using cluster = new MemoryCluster({ ...options, settings });
  await connect(cluster, 0, "backend");
  for (let count = 0; count < 9; count++) assert.deepEqual((await connect(cluster, count % 3, "m")).words(), refused);
  assert.deepEqual((await connect(cluster, 1, "backend")).words(), ["connack"]);
  for (const shard of [2, 0, 1]) await connect(cluster, shard, "backend");
  assert.deepEqual((await connect(cluster, 2, "backend")).words(), ["refused 138"]);
});

test("a refused attempt neither cancels nor hastens a delayed will", async () => {
  await using cluster = new MemoryCluster(options);
  const watcher = await watch(cluster);
  const delayed = { ...will, properties: { willDelayInterval: 5 } };
  const own = await connect(cluster, 0, "backend", { ...persistent, will: delayed });
  own.send({ type: "disconnect", reasonCode: 4, properties: {} });
  for (const shard of [0, 2]) for (const change of [persistent, {}]) await connect(cluster, shard, "meter", change);
  assert.deepEqual(watcher.words(), []);
  await cluster.advance(6);
  assert.deepEqual(watcher.words(), ["offline qos0"]);
});

test("the session of an anonymous client belongs to the first user who connects to it", async () => {
  await using cluster = new MemoryCluster(options);
  await connect(cluster, 0, null, persistent);
  assert.deepEqual((await connect(cluster, 1, "backend", persistent)).words(), ["connack present"]);
  assert.deepEqual((await connect(cluster, 0, null, persistent)).words(), refused);
});

test("a client that was accepted while the user's node was silent is disconnected, and the will survives", async () => {
  using folder = testFolder();
  await using cluster = await DurableCluster.start({ ...options, folder: folder.path, leaseMilliseconds: 1e9 });
  const { network } = cluster;
  for (const shard of [0, 1, 2]) Object.assign(network.carrier(shard), { isDistributed: true });
  for (const journal of cluster.journals) Object.defineProperty(journal, "isReplicated", { value: true });
  const watcher = await watch(cluster);
  const own = await connect(cluster, 2, "backend", { will });
  network.carrier(2).hold(0);
  const other = await connect(cluster, 0, "meter");
  for (let step = 0; step < 4; step++) await cluster.advance(0.1);
  other.publish("meter", "on", { retain: true });
  await cluster.settled();
  network.carrier(2).release(0);
  await cluster.settled();
  assert.deepEqual([own.words(), other.words()], [["connack"], ["connack", "disconnect 0x8e"]]);
  own.send({ type: "disconnect", reasonCode: 4, properties: {} });
  await cluster.settled();
  assert.deepEqual(watcher.words(), ["offline qos0"]);
});

test("a session stays with its user when it is claimed from a node of 0.8.0", async () => {
  using folder = testFolder();
  await using cluster = await DurableCluster.start({ ...options, folder: folder.path });
  const state = new LinkState();
  state.markPreviousRelease();
  Object.assign(cluster.network.carrier(1), { stateOf: () => state });
  cluster.crash(0);
  await connect(cluster, await cluster.replace(), "backend", persistent);
  assert.deepEqual((await connect(cluster, 1, "other", persistent)).words(), refused);
  assert.deepEqual((await connect(cluster, 1, "backend", persistent)).words(), ["connack present"]);
});
