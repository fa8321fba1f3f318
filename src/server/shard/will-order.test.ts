import assert from "node:assert/strict";
import { test } from "node:test";
import { allowed, type Authorizer, type Decision } from "../../security/authentication/mod.ts";
import type { Qos, TopicName, Will } from "../../foundation/protocol/mod.ts";
import { testFolder } from "../../../test/fixtures/store/journal-kind.ts";
import { drainShard } from "./drain-shard.ts";
import { DurableCluster } from "../../../test/fixtures/shard/durable-cluster.ts";
import type { MemoryClient } from "../../../test/fixtures/shard/memory-client.ts";
import { MemoryCluster } from "../../../test/fixtures/shard/memory-cluster.ts";
import { tenantLogin } from "../../../test/fixtures/shard/tenant-login.ts";

type Login = NonNullable<Parameters<MemoryClient["connect"]>[1]>;

const persistent = { cleanStart: false, properties: { sessionExpiryInterval: 1000 } } as const;

function willOf(qos: Qos, change: Partial<Will> = {}): Will {
  return { topic: "status", payload: Buffer.from("offline"), qos, retain: true, properties: {}, ...change };
}

function authorizerOf(mayPublish: (userName: string | null) => Decision | Promise<Decision>): Authorizer {
  return {
    permissionsOf: ({ identity }) => ({
      mayConnect: () => allowed,
      mayPublish: () => mayPublish(identity.userName),
      maySubscribe: () => allowed,
      mayReceive: () => true,
    }),
    explain: () => assert.fail(),
    close: () => {},
  };
}

/** Three shards that act as cluster nodes. */
async function start(folder: string): Promise<DurableCluster> {
  const cluster = await DurableCluster.start({ folder, shards: 3, seed: 7, leaseMilliseconds: 1e9 });
  for (const shard of [0, 1, 2]) Object.assign(cluster.network.carrier(shard), { isDistributed: true });
  return cluster;
}

/** Lets time pass until the running shards are idle. Unlike `settled`, this ignores the journals of `stalled`. */
async function elapse(cluster: MemoryCluster, milliseconds: number, stalled: readonly number[] = []): Promise<void> {
  const journals = cluster instanceof DurableCluster ? cluster.journals : [];
  const running = journals.filter((_, shard) => !stalled.includes(shard));
  for (let passed = 0; passed <= milliseconds; passed += 100) {
    if (passed > 0) cluster.clock.advance(100);
    for (let quiet = 0; quiet < 12; quiet++) {
      await Promise.all(running.map((journal) => journal.settled()));
      if (cluster.network.waiting > 0 || running.some(({ isQuiet }) => !isQuiet)) quiet = 0;
      await cluster.pass();
    }
  }
}

function connect(cluster: MemoryCluster, shard: number, login: Login, clientId = "device"): MemoryClient {
  const client = cluster.stream(shard);
  client.connect(clientId, login);
  return client;
}

/** Connects the device again, which reports its status at once. */
function reconnect(cluster: MemoryCluster, shard: number, login: Login = {}, qos: Qos = 0): MemoryClient {
  const client = connect(cluster, shard, login);
  client.publish("status", "online", { qos, retain: true });
  return client;
}

/** Subscribes on each of the shards. */
async function watch(cluster: MemoryCluster, shards: readonly number[], login: Login = {}): Promise<MemoryClient[]> {
  const watchers = shards.map((shard) => connect(cluster, shard, login, `watcher-${shard}`));
  for (const watcher of watchers) watcher.subscribe("status", { qos: 1 });
  await elapse(cluster, 100);
  return watchers;
}

function payloads({ inbox }: MemoryClient): string[] {
  return inbox.flatMap((packet) => (packet.type === "publish" ? [Buffer.from(packet.payload).toString()] : []));
}

function statusAt({ shards }: MemoryCluster, shard: number, topic = "status"): string {
  return Buffer.from(shards[shard]?.retained.get(topic as TopicName)?.payload ?? []).toString();
}

function assertOnline(cluster: MemoryCluster, shards: readonly number[] = [0, 1, 2]): void {
  for (const shard of shards) assert.equal(statusAt(cluster, shard), "online", `the status on shard ${shard}`);
}

function link({ network }: MemoryCluster, action: "hold" | "release", one: number, others: readonly number[]): void {
  for (const other of others) {
    network.carrier(other)[action](one);
    network.carrier(one)[action](other);
  }
}

/** Withholds the store's responses to a shard, whose later events then wait. Returns a function that ends the stall. */
function stall({ answers, journals }: DurableCluster, shard: number): () => void {
  const channel = answers[shard] ?? assert.fail();
  const { onSent } = channel;
  channel.onSent = () => {};
  journals[shard]?.log.cleared(Buffer.from("unused"));
  void journals[shard]?.settled();
  return () => {
    channel.onSent = onSent;
    while (channel.waiting > 0) channel.step();
  };
}

const sessions = [
  ["a clean session", {}, {}],
  ["a persistent session", persistent, persistent],
  ["a Clean Start after a persistent session", persistent, {}],
] as const;

for (const [session, before, after] of sessions) {
  for (const end of ["is taken over", "has just closed"]) {
    test(`a slowly committed will precedes the new status: ${session} whose connection ${end}`, async () => {
      using folder = testFolder();
      await using cluster = await start(folder.path);
      const older = connect(cluster, 0, { ...before, will: willOf(0) });
      const watchers = await watch(cluster, [0, 1, 2]);
      const resume = stall(cluster, 0);
      if (end === "has just closed") older.peer.destroy();
      await elapse(cluster, 0, [0]);
      reconnect(cluster, 1, after);
      await elapse(cluster, 2500, [0]);
      resume();
      await elapse(cluster, 100);
      assertOnline(cluster);
      for (const watcher of watchers) assert.deepEqual(payloads(watcher), ["offline", "online"]);
    });
  }
}

test("a connection that loses a race is not accepted, and its will does not replace the winner's status", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const earlier = reconnect(cluster, 1, persistent);
  await elapse(cluster, 100);
  earlier.peer.destroy();
  const [watcher] = await watch(cluster, [2]);
  link(cluster, "hold", 0, [1]);
  const loser = connect(cluster, 0, { ...persistent, will: willOf(0) });
  await elapse(cluster, 100);
  const winner = connect(cluster, 1, persistent);
  await elapse(cluster, 0);
  link(cluster, "release", 0, [1]);
  await elapse(cluster, 500);
  assert.deepEqual([loser.words(), winner.words()], [[], ["connack present"]]);
  assert.deepEqual(payloads(watcher ?? assert.fail()), ["online"]);
});

test("a connection that loses a race counts as taken over, and not as refused", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  link(cluster, "hold", 0, [1]);
  const loser = connect(cluster, 0, persistent);
  await elapse(cluster, 100);
  connect(cluster, 1, persistent);
  await elapse(cluster, 0);
  link(cluster, "release", 0, [1]);
  await elapse(cluster, 500);
  const { takeovers, connectionsRefused } = cluster.shards[0]?.statistics ?? assert.fail();
  assert.deepEqual([loser.words(), takeovers, connectionsRefused], [[], 1, 0]);
});

test("a will that deletes the retained message does not delete the new status", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  connect(cluster, 0, { will: willOf(1, { payload: Buffer.alloc(0) }) });
  await elapse(cluster, 100);
  const resume = stall(cluster, 0);
  reconnect(cluster, 1);
  await elapse(cluster, 500, [0]);
  resume();
  await elapse(cluster, 100);
  assertOnline(cluster);
});

test("a delayed will that has just become due precedes the new status", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const login = { properties: { sessionExpiryInterval: 1 }, will: willOf(1, { properties: { willDelayInterval: 1 } }) };
  const older = connect(cluster, 0, login);
  const [watcher] = await watch(cluster, [2], persistent);
  older.peer.destroy();
  await elapse(cluster, 500);
  const resume = stall(cluster, 2);
  await elapse(cluster, 700, [2]);
  reconnect(cluster, 2);
  await elapse(cluster, 100, [2]);
  resume();
  await elapse(cluster, 100);
  assert.deepEqual(payloads(watcher ?? assert.fail()), ["offline", "online"]);
});

for (const shard of [0, 1]) {
  test(`a QoS 0 status from shard ${shard} does not overtake a will that travels through the store`, async () => {
    using folder = testFolder();
    await using cluster = await start(folder.path);
    connect(cluster, 0, { will: willOf(1, { retain: false }) });
    const [watcher] = await watch(cluster, [2], persistent);
    const resume = stall(cluster, 2);
    connect(cluster, shard, {}).publish("status", "online");
    await elapse(cluster, 500, [2]);
    resume();
    await elapse(cluster, 100);
    assert.deepEqual(payloads(watcher ?? assert.fail()), ["offline", "online"]);
  });
}

for (const milliseconds of [300, 1500]) {
  test(`a will precedes the new status on a node that reads it late after an outage of ${milliseconds} ms`, async (t) => {
    using folder = testFolder();
    await using cluster = await start(folder.path);
    const older = connect(cluster, 0, { will: willOf(1) });
    const [watcher] = await watch(cluster, [2], persistent);
    const [commit, read] = [stall(cluster, 0), stall(cluster, 2)];
    const outage = t.mock.method(cluster.journals[2] ?? assert.fail(), "admit", () => "cut_off");
    older.peer.destroy();
    await elapse(cluster, milliseconds, [0, 2]);
    outage.mock.restore();
    reconnect(cluster, 2, {}, 1);
    commit();
    await elapse(cluster, 300, [2]);
    read();
    await elapse(cluster, 100);
    assert.deepEqual(payloads(watcher ?? assert.fail()), ["offline", "online"]);
  });
}

for (const [session, before, after] of sessions) {
  test(`a takeover from another node reads the message and the DISCONNECT in the socket of ${session}`, async () => {
    using folder = testFolder();
    await using cluster = await start(folder.path);
    const older = connect(cluster, 0, { ...before, will: willOf(0) });
    const watchers = await watch(cluster, [1, 2]);
    // The node gets to this socket only after the claim.
    for (const { channel } of cluster.shards[0]?.context.connections ?? []) channel.pause();
    older.publish("status", "last");
    older.disconnect();
    reconnect(cluster, 1, after);
    await elapse(cluster, 100);
    for (const watcher of watchers) assert.deepEqual(payloads(watcher), ["last", "online"]);
  });
}

test("without a store, a third shard gets the will before the new status", async () => {
  await using cluster = new MemoryCluster({ shards: 3, seed: 7 });
  connect(cluster, 0, { will: willOf(0) });
  const [watcher] = await watch(cluster, [2]);
  cluster.network.carrier(2).hold(0);
  reconnect(cluster, 1);
  await elapse(cluster, 500);
  cluster.network.carrier(2).release(0);
  await elapse(cluster, 0);
  assert.deepEqual(payloads(watcher ?? assert.fail()), ["offline", "online"]);
});

test("a waiting status delays neither the CONNACK nor other clients", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  connect(cluster, 0, { will: willOf(1) });
  await elapse(cluster, 100);
  const resume = stall(cluster, 0);
  const device = reconnect(cluster, 1, {}, 1);
  const bystander = connect(cluster, 1, {}, "bystander");
  bystander.publish("other", "text", { qos: 1, retain: true });
  await elapse(cluster, 0, [0]);
  const early = [device.words(), bystander.words()];
  resume();
  await elapse(cluster, 0);
  assert.deepEqual(early, [["connack"], ["connack", "puback #1 0x10"]]);
  assert.deepEqual(device.words(), ["puback #1 0x10"]);
});

test("a shard that cannot reach the client's new shard does not overwrite the new status", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const older = connect(cluster, 0, { will: willOf(1) });
  const watchers = await watch(cluster, [1, 2]);
  link(cluster, "hold", 0, [1, 2]);
  reconnect(cluster, 1);
  await elapse(cluster, 500);
  older.peer.destroy();
  await elapse(cluster, 3000);
  link(cluster, "release", 0, [1, 2]);
  await elapse(cluster, 100);
  assertOnline(cluster);
  for (const watcher of watchers) assert.deepEqual(payloads(watcher), ["online"]);
});

for (const [effect, payload] of [
  ["replace", "offline"],
  ["delete", ""],
] as const) {
  test(`a will from an unreachable shard that lags behind the log does not ${effect} the new status`, async () => {
    using folder = testFolder();
    {
      await using cluster = await start(folder.path);
      const older = connect(cluster, 0, { will: willOf(1, { payload: Buffer.from(payload) }) });
      const bystander = connect(cluster, 0, { will: willOf(1, { topic: "other" }) }, "bystander");
      await elapse(cluster, 100);
      link(cluster, "hold", 0, [1]);
      const resume = stall(cluster, 0);
      older.peer.destroy();
      bystander.peer.destroy();
      await elapse(cluster, 1100, [0]);
      const newer = reconnect(cluster, 1, {}, 1);
      await elapse(cluster, 500, [0]);
      const words = newer.words();
      resume();
      await elapse(cluster, 100);
      link(cluster, "release", 0, [1]);
      await elapse(cluster, 100);
      assert.deepEqual(words, ["connack", "puback #1 0x10"]);
      assertOnline(cluster);
      assert.equal(statusAt(cluster, 1, "other"), "offline");
    }
    await using restarted = await start(folder.path);
    assertOnline(restarted);
  });
}

test("a third shard objects to a will when the client publishes on a shard that cannot reach the old one", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const older = connect(cluster, 0, { will: willOf(1, { retain: false }) });
  const watchers = await watch(cluster, [1, 2], persistent);
  link(cluster, "hold", 0, [1]);
  older.peer.destroy();
  connect(cluster, 1, {}).publish("status", "online", { qos: 1 });
  await elapse(cluster, 1500);
  link(cluster, "release", 0, [1]);
  await elapse(cluster, 100);
  for (const watcher of watchers) assert.deepEqual(payloads(watcher), ["online"]);
});

test("the new status stays if its shard ends without ever reaching the old connection's shard", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const older = connect(cluster, 0, { will: willOf(1) });
  await elapse(cluster, 100);
  link(cluster, "hold", 0, [1]);
  reconnect(cluster, 1, {}, 1);
  await elapse(cluster, 500);
  const words = older.words();
  cluster.crash(1);
  older.peer.destroy();
  await elapse(cluster, 1500, [1]);
  link(cluster, "release", 0, [1]);
  assertOnline(cluster, [0, 2]);
  assert.deepEqual(words, ["connack", "disconnect 0x8e"]);
});

test("the new status stays if all shards stop before the old slot has a successor", async () => {
  using folder = testFolder();
  {
    await using cluster = await start(folder.path);
    connect(cluster, 0, { will: willOf(1), keepAlive: 1 });
    connect(cluster, 0, { will: willOf(1, { topic: "other" }), keepAlive: 1 }, "bystander");
    await elapse(cluster, 100);
    cluster.crash(0);
    reconnect(cluster, 1, {}, 1);
    await elapse(cluster, 500, [0]);
  }
  await using restarted = await start(folder.path);
  await elapse(restarted, 2000);
  assertOnline(restarted);
  assert.equal(statusAt(restarted, 1, "other"), "offline");
});

test("a successor discards the will of a stored session that the client's new shard did not know", async (context) => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  connect(cluster, 0, { ...persistent, will: willOf(1), keepAlive: 1 });
  connect(cluster, 0, { ...persistent, will: willOf(1, { topic: "other" }), keepAlive: 1 }, "bystander");
  const watchers = await watch(cluster, [1, 2]);
  cluster.crash(0);
  // As on a replica that lags behind the log.
  context.mock.method(cluster.journals[1] ?? assert.fail(), "ownerOf", () => Promise.resolve("none"));
  const newer = reconnect(cluster, 1, {}, 1);
  await elapse(cluster, 500, [0]);
  newer.disconnect();
  const successor = await cluster.replace();
  await elapse(cluster, 3000, [0]);
  assertOnline(cluster, [1, 2, successor]);
  assert.equal(statusAt(cluster, 1, "other"), "offline");
  for (const watcher of watchers) assert.deepEqual(payloads(watcher), ["online"]);
});

test("a lagging shard does not deliver the will after the status that an ended shard has committed", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const older = connect(cluster, 0, { will: willOf(1) });
  const watchers = await watch(cluster, [2], persistent);
  cluster.network.cut(1);
  const resume = stall(cluster, 0);
  reconnect(cluster, 1, {}, 1);
  await elapse(cluster, 500, [0]);
  cluster.crash(1);
  older.peer.destroy();
  await elapse(cluster, 1500, [0, 1]);
  resume();
  await elapse(cluster, 100, [1]);
  for (const watcher of watchers) assert.deepEqual(payloads(watcher), ["online"]);
});

test("after another shard has ended, a will waits at most three seconds for a silent store", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const device = connect(cluster, 0, { will: willOf(0, { retain: false }) });
  const watchers = await watch(cluster, [0]);
  const resume = stall(cluster, 0);
  cluster.crash(1);
  device.peer.destroy();
  await elapse(cluster, 3100, [0, 1]);
  const received = watchers.map(payloads);
  resume();
  assert.deepEqual(received, [["offline"]]);
});

test("a client that returns to a lagging shard has the will of its latest connection retained", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  connect(cluster, 0, { will: willOf(1) });
  await elapse(cluster, 100);
  link(cluster, "hold", 0, [1]);
  const resume = stall(cluster, 0);
  reconnect(cluster, 1, {}, 1);
  await elapse(cluster, 500, [0]);
  link(cluster, "release", 0, [1]);
  await elapse(cluster, 100, [0]);
  const latest = connect(cluster, 0, { will: willOf(1, { payload: Buffer.from("offline again") }) });
  await elapse(cluster, 100, [0]);
  latest.peer.destroy();
  await elapse(cluster, 100, [0]);
  resume();
  await elapse(cluster, 100);
  for (const shard of [0, 1, 2]) assert.equal(statusAt(cluster, shard), "offline again");
});

test("a will that was stuck in a broken link is not delivered after the new status", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const older = connect(cluster, 0, { will: willOf(0, { retain: false }) });
  const watchers = await watch(cluster, [1, 2]);
  link(cluster, "hold", 0, [1, 2]);
  older.peer.destroy();
  const newer = reconnect(cluster, 1);
  await elapse(cluster, 1500);
  newer.disconnect();
  await elapse(cluster, 1500);
  link(cluster, "release", 0, [1, 2]);
  await elapse(cluster, 100);
  for (const watcher of watchers) assert.deepEqual(payloads(watcher), ["online"]);
});

test("a silent shard delays the will of a client that stays away by one second", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const older = connect(cluster, 0, { will: willOf(1) });
  const [watcher] = await watch(cluster, [1]);
  link(cluster, "hold", 2, [0, 1]);
  older.peer.destroy();
  await elapse(cluster, 1100);
  link(cluster, "release", 2, [0, 1]);
  assert.deepEqual(payloads(watcher ?? assert.fail()), ["offline"]);
});

test("the will of a CONNECT that has lost against a later CONNECT does not overwrite the new status", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  await elapse(cluster, 100);
  link(cluster, "hold", 0, [1]);
  connect(cluster, 0, { ...persistent, will: willOf(1) });
  cluster.network.setBusy(0, true);
  const resume = stall(cluster, 0);
  await elapse(cluster, 100, [0]);
  reconnect(cluster, 1);
  await elapse(cluster, 500, [0]);
  cluster.network.setBusy(0, false);
  link(cluster, "release", 0, [1]);
  await elapse(cluster, 0, [0]);
  resume();
  await elapse(cluster, 100);
  assertOnline(cluster);
});

test("a connection that ends right after its first message still has its own will published", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const [watcher] = await watch(cluster, [1]);
  link(cluster, "hold", 2, [0, 1]);
  const device = reconnect(cluster, 0, { will: willOf(0) });
  device.send({ type: "disconnect", reasonCode: 0x04, properties: {} });
  await elapse(cluster, 2000);
  link(cluster, "release", 2, [0, 1]);
  assert.deepEqual(payloads(watcher ?? assert.fail()), ["online", "offline"]);
});

test("a will delays the same client of its own tenant, and not of another tenant", async () => {
  await using cluster = new MemoryCluster({ shards: 3, seed: 7, hooks: tenantLogin });
  connect(cluster, 0, { userName: "acme", will: willOf(0) });
  const [own] = await watch(cluster, [2], { userName: "acme" });
  const [other] = await watch(cluster, [2], { userName: "globex" });
  assert.ok(own !== undefined && other !== undefined);
  cluster.network.carrier(2).hold(0);
  for (const userName of ["acme", "globex"]) reconnect(cluster, 1, { userName });
  await elapse(cluster, 1500);
  assert.deepEqual([payloads(own), payloads(other)], [[], ["online"]]);
  cluster.network.carrier(2).release(0);
  await elapse(cluster, 0);
  assert.deepEqual(payloads(own), ["offline", "online"]);
});

test("a successor does not publish the will of a client that came and left during the failover", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  connect(cluster, 0, { will: willOf(1), keepAlive: 1 });
  await elapse(cluster, 100);
  cluster.crash(0);
  reconnect(cluster, 1).disconnect();
  await elapse(cluster, 500, [0]);
  const successor = await cluster.replace();
  await elapse(cluster, 2000, [0]);
  assertOnline(cluster, [1, 2, successor]);
});

test("if the old shard crashes before it commits the will, the new status stays after the client has left", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  connect(cluster, 0, { will: willOf(1), keepAlive: 1 });
  await elapse(cluster, 100);
  stall(cluster, 0);
  reconnect(cluster, 1).disconnect();
  await elapse(cluster, 100, [0]);
  cluster.crash(0);
  await elapse(cluster, 100, [0]);
  const successor = await cluster.replace();
  await elapse(cluster, 2000, [0]);
  assertOnline(cluster, [1, 2, successor]);
});

test("a will that still waits for the other shards survives a crash", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const older = connect(cluster, 0, { will: willOf(1), keepAlive: 1 });
  await elapse(cluster, 100);
  cluster.network.setBusy(0, true);
  older.peer.destroy();
  await elapse(cluster, 100);
  cluster.crash(0);
  await cluster.replace();
  await elapse(cluster, 2000, [0]);
  assert.equal(statusAt(cluster, 1), "offline");
});

test("a will that a drain has delayed, and that is committed slowly, precedes the new status", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  connect(cluster, 0, { will: willOf(1) });
  await elapse(cluster, 100);
  drainShard(cluster.shards[0] ?? assert.fail(), { clients: 1, references: {}, willDelayMilliseconds: 200 });
  await elapse(cluster, 0);
  const resume = stall(cluster, 0);
  await elapse(cluster, 400, [0]);
  reconnect(cluster, 1);
  await elapse(cluster, 500, [0]);
  resume();
  await elapse(cluster, 100);
  assertOnline(cluster);
});

test("a will that a drain has delayed and a reconnect has cancelled does not return after a crash", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  connect(cluster, 0, { will: willOf(1) });
  await elapse(cluster, 100);
  drainShard(cluster.shards[0] ?? assert.fail(), { clients: 1, references: {}, willDelayMilliseconds: 500 });
  await elapse(cluster, 0);
  stall(cluster, 0);
  reconnect(cluster, 1).disconnect();
  await elapse(cluster, 100, [0]);
  cluster.crash(0);
  await elapse(cluster, 100, [0]);
  const successor = await cluster.replace();
  await elapse(cluster, 1000, [0]);
  assertOnline(cluster, [1, 2, successor]);
});

for (const shards of [1, 2]) {
  test(`a will that waits for the access rules precedes the new status (shards: ${shards})`, async () => {
    let decision: Decision | Promise<Decision> = allowed;
    const slow = Promise.withResolvers<Decision>();
    const authorizer = authorizerOf((userName) => (userName === "older" ? decision : allowed));
    await using cluster = new MemoryCluster({ shards, seed: 7, authorizer });
    connect(cluster, 0, { will: willOf(1), userName: "older" });
    const [watcher] = await watch(cluster, [0]);
    decision = slow.promise;
    reconnect(cluster, shards - 1);
    await elapse(cluster, 100);
    slow.resolve(allowed);
    await elapse(cluster, 0);
    assert.deepEqual(payloads(watcher ?? assert.fail()), ["offline", "online"]);
  });
}

for (const [ending, expiry, cleanStart] of [
  ["its expiry interval is 0", 0, false],
  ["the new connection asks for a Clean Start", 1000, true],
] as const) {
  test(`a takeover publishes a delayed will once, before the new status, if ${ending}`, async () => {
    using folder = testFolder();
    await using cluster = await start(folder.path);
    const will = willOf(1, { properties: { willDelayInterval: 1 } });
    const older = connect(cluster, 0, { will, properties: { sessionExpiryInterval: expiry } });
    const [watcher] = await watch(cluster, [2]);
    const newer = reconnect(cluster, 1, { cleanStart });
    await elapse(cluster, 1500);
    assert.deepEqual([older.words(), newer.words()], [["connack", "disconnect 0x8e"], ["connack"]]);
    assert.deepEqual(payloads(watcher ?? assert.fail()), ["offline", "online"]);
  });
}

test("the will of the old connection neither publishes nor deletes the stored will of the new connection", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  connect(cluster, 1, { ...persistent, will: willOf(1), keepAlive: 1 });
  const [watcher] = await watch(cluster, [2]);
  reconnect(cluster, 0, { ...persistent, will: willOf(1, { payload: Buffer.from("offline again") }), keepAlive: 2 });
  await elapse(cluster, 2000);
  assertOnline(cluster);
  cluster.crash(0);
  await cluster.replace();
  // The will waits for one and a half times the Keep Alive.
  await elapse(cluster, 3500, [0]);
  assert.deepEqual(payloads(watcher ?? assert.fail()), ["offline", "online", "offline again"]);
});

test("a status that waits for the access rules also waits for a will that is announced meanwhile", async () => {
  const slow = Promise.withResolvers<Decision>();
  const authorizer = authorizerOf(() => slow.promise);
  await using cluster = new MemoryCluster({ shards: 2, seed: 7, authorizer });
  const wills = cluster.shards[1]?.mesh?.wills ?? assert.fail();
  const will = { clientId: "device", timestamp: 1 };
  reconnect(cluster, 1);
  await elapse(cluster, 100);
  wills.due(0, will);
  slow.resolve(allowed);
  await elapse(cluster, 100);
  assert.equal(statusAt(cluster, 1), "");
  wills.settled(0, will);
  await elapse(cluster, 100);
  assertOnline(cluster, [0, 1]);
});
