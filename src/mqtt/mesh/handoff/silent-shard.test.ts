import assert from "node:assert/strict";
import { test } from "node:test";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import type { PacedChannel } from "../../../../test/fixtures/store/paced-ports.ts";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

const persistent = { cleanStart: false, properties: { sessionExpiryInterval: 1000 } } as const;

/** The shard that the others do not hear from. */
const silent = 2;

/** Three shards that act as cluster nodes. */
async function start(folder: string, settings = {}): Promise<DurableCluster> {
  const cluster = await DurableCluster.start({ folder, shards: 3, seed: 5, leaseMilliseconds: 1e9, settings });
  for (const shard of [0, 1, 2]) Object.assign(cluster.network.carrier(shard), { isDistributed: true });
  return cluster;
}

/** Interrupts or resumes the mesh between the silent shard and the others. All shards still reach the store. */
function separate({ network }: DurableCluster, action: "hold" | "release"): void {
  for (const other of [0, 1]) {
    network.carrier(other)[action](silent);
    network.carrier(silent)[action](other);
  }
}

async function elapse(cluster: DurableCluster, milliseconds: number): Promise<void> {
  await cluster.settled();
  for (let passed = 0; passed < milliseconds; passed += 100) await cluster.advance(0.1);
}

async function connect(
  cluster: DurableCluster,
  shard: number,
  change: Parameters<MemoryClient["connect"]>[1],
  milliseconds: number,
): Promise<MemoryClient> {
  const client = cluster.stream(shard);
  client.connect("c", change);
  await elapse(cluster, milliseconds);
  return client;
}

test("a session moves without a silent shard, and gets what that shard still sends to the old slot", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const older = await connect(cluster, 0, persistent, 0);
  older.subscribe("a");
  await cluster.settled();
  // Otherwise, a quick commit could reach this connection before the claim does.
  older.disconnect();
  // The mesh copy for this subscriber must not reach the session as well.
  const bystander = cluster.stream(1);
  bystander.connect("bystander");
  bystander.subscribe("a");
  const publisher = cluster.stream(silent);
  publisher.connect("publisher");
  await cluster.settled();
  separate(cluster, "hold");
  publisher.publish("a", "before", { qos: 1 });
  const moved = await connect(cluster, 1, persistent, 1500);
  publisher.publish("a", "stale route", { qos: 1 });
  await cluster.settled();
  separate(cluster, "release");
  await cluster.settled();
  publisher.publish("a", "new route", { qos: 1 });
  await cluster.settled();
  assert.deepEqual(moved.words(), ["connack present", "before qos1 #1", "stale route qos1 #2", "new route qos1 #3"]);
  assert.equal(bystander.take().filter(({ type }) => type === "publish").length, 3);
  assert.equal(cluster.shards[0]?.router.subscriptionCount, 0);
});

/** Much less than the time for which a claim waits if no shard has the session. */
async function elapseBriefly(cluster: DurableCluster): Promise<void> {
  for (let step = 0; step < 5; step++) await cluster.advance(0.01);
}

for (const [action, before, after, response] of [
  ["resumes its stored session", persistent, persistent, "connack present"],
  ["discards its stored session", persistent, {}, "connack"],
  ["replaces its clean session", {}, {}, "connack"],
] as const) {
  test(`a client that ${action} waits only for the owner, and not for a silent shard`, async () => {
    using folder = testFolder();
    await using cluster = await start(folder.path);
    const older = await connect(cluster, 0, before, 0);
    separate(cluster, "hold");
    older.publish("a", "");
    await cluster.settled();
    const newer = await connect(cluster, 1, after, 0);
    await elapseBriefly(cluster);
    const responses = [older.words(), newer.words()];
    separate(cluster, "release");
    await cluster.settled();
    assert.deepEqual([...responses, newer.words()], [["connack", "disconnect 0x8e"], [response], []]);
  });
}

test("of two shards that cannot reach each other, only one gets the owner's consent to accept a client", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  await connect(cluster, 0, {}, 0);
  cluster.network.carrier(1).hold(silent);
  cluster.network.carrier(silent).hold(1);
  const [first, second] = [await connect(cluster, 1, {}, 0), await connect(cluster, silent, {}, 0)];
  await elapseBriefly(cluster);
  const responses = [first.words(), second.words()];
  separate(cluster, "release");
  await cluster.settled();
  assert.deepEqual([...responses, first.words(), second.words()], [["connack"], [], ["disconnect 0x8e"], ["connack"]]);
});

test("of two simultaneous connections, only the later stays open if its claim reaches the owner first", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  await connect(cluster, 0, {}, 0);
  cluster.network.carrier(0).hold(1);
  const first = await connect(cluster, 1, {}, 0);
  cluster.network.carrier(1).hold(silent);
  const second = await connect(cluster, silent, {}, 0);
  cluster.network.carrier(0).release(1);
  await elapseBriefly(cluster);
  const responses = [first.words(), second.words()];
  separate(cluster, "release");
  await cluster.settled();
  // The earlier Clean Start has ended no session, so it gets no CONNACK.
  assert.deepEqual([...responses, second.words(), first.closed], [[], ["connack"], [], true]);
});

test("a moving session gets a will from a briefly silent shard that cannot commit", async (t) => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  (await connect(cluster, 0, persistent, 0)).subscribe("a");
  const device = cluster.stream(silent);
  const will = { topic: "a", payload: Buffer.from("gone"), qos: 1, retain: false, properties: {} } as const;
  device.connect("device", { ...persistent, will });
  await cluster.settled();
  const outage = t.mock.method(cluster.journals[silent] ?? assert.fail(), "admit", (kind: string) =>
    kind === "buffer" ? "admitted" : "cut_off",
  );
  await elapse(cluster, 200);
  separate(cluster, "hold");
  device.send({ type: "disconnect", reasonCode: 4, properties: {} });
  const moved = await connect(cluster, 1, persistent, 800);
  separate(cluster, "release");
  await cluster.settled();
  outage.mock.restore();
  assert.deepEqual(moved.words(), ["connack present", "gone qos1 #1"]);
});

test("a session that queues QoS 0 messages moves only after a briefly silent shard has delivered them", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path, { queue_qos0_messages: true });
  (await connect(cluster, 0, persistent, 0)).subscribe("a");
  const publisher = cluster.stream(silent);
  publisher.connect("publisher");
  await cluster.settled();
  separate(cluster, "hold");
  publisher.publish("a", "late");
  const moved = await connect(cluster, 1, persistent, 800);
  separate(cluster, "release");
  await cluster.settled();
  assert.deepEqual(moved.words(), ["connack present", "late qos0"]);
});

for (const filter of ["a", "$share/g/a"]) {
  test(`a persistent session gets the SUBACK for ${filter} only when a silent shard knows the subscription`, async () => {
    using folder = testFolder();
    await using cluster = await start(folder.path);
    const stored = await connect(cluster, 0, persistent, 0);
    const [clean, publisher] = [cluster.stream(0), cluster.stream(silent)];
    clean.connect("clean");
    publisher.connect("publisher");
    await cluster.settled();
    separate(cluster, "hold");
    // The announcement of the clean session times out, and must not count for the persistent session.
    clean.subscribe(filter);
    await elapse(cluster, 1200);
    assert.equal(clean.take().at(-1)?.type, "suback");
    stored.subscribe(filter);
    clean.disconnect();
    await elapse(cluster, 3000);
    assert.deepEqual(stored.words(), ["connack"]);
    separate(cluster, "release");
    await cluster.settled();
    publisher.publish("a", "after", { qos: 1 });
    await cluster.settled();
    assert.deepEqual(
      stored.take().map(({ type }) => type),
      ["suback", "publish"],
    );
  });
}

test("Clean Start waits for a silent shard that owns the client's stored session", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  (await connect(cluster, silent, persistent, 0)).disconnect();
  await cluster.settled();
  separate(cluster, "hold");
  const clean = await connect(cluster, 0, {}, 1500);
  assert.deepEqual(clean.words(), []);
  separate(cluster, "release");
  await cluster.settled();
  assert.deepEqual(clean.words(), ["connack"]);
  assert.deepEqual((await connect(cluster, silent, persistent, 0)).words(), ["connack"]);
});

test("of two sessions that separated shards create for one client, only the first in the log remains", async () => {
  using folder = testFolder();
  {
    await using cluster = await start(folder.path);
    separate(cluster, "hold");
    const clients = [0, silent].map((shard) => cluster.stream(shard));
    for (const client of clients) client.connect("c", persistent);
    await elapse(cluster, 400);
    assert.equal(cluster.shards.filter(({ sessions }) => sessions.get("c") !== null).length, 1);
    separate(cluster, "release");
    await cluster.settled();
  }
  await using cluster = await start(folder.path);
  assert.equal(cluster.shards.filter(({ sessions }) => sessions.get("c") !== null).length, 1);
});

test("a late claim closes the older connection without publishing its retained will", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const will = { topic: "status", payload: Buffer.from("offline"), qos: 1, retain: true, properties: {} } as const;
  const older = await connect(cluster, silent, { will }, 200);
  separate(cluster, "hold");
  const newer = await connect(cluster, 0, {}, 400);
  newer.subscribe("status", { qos: 0 });
  newer.publish("status", "online", { retain: true });
  await elapse(cluster, 1100);
  separate(cluster, "release");
  await cluster.settled();
  assert.deepEqual(older.words(), ["connack", "disconnect 0x8e"]);
  assert.deepEqual(
    newer.words().filter((word) => word.includes("qos")),
    ["online qos0"],
  );
});

test("leftover input outdates no will when a later claim of its client has had no response", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path, { max_messages_per_second: 10 });
  const watcher = await cluster.persistent(0, "watcher");
  watcher.subscribe("status", { qos: 0 });
  for (const [number, shard] of [1, 0, 1].entries()) {
    const will = { topic: "status", payload: Buffer.from(`${number}`), qos: 0, retain: false, properties: {} } as const;
    const client = await connect(cluster, shard, { will }, 100);
    for (let count = 0; count < 40; count++) client.publish("readings", "");
    await cluster.settled();
  }
  watcher.take();
  separate(cluster, "hold");
  await connect(cluster, 0, {}, 500);
  separate(cluster, "release");
  await elapse(cluster, 14_000);
  assert.deepEqual(watcher.words(), ["0 qos0", "1 qos0", "2 qos0"]);
});

test("a successor does not publish the will of a client that reconnected during the failover", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const will = { topic: "status", payload: Buffer.from("offline"), qos: 1, retain: true, properties: {} } as const;
  await connect(cluster, 0, { will }, 0);
  cluster.crash(0);
  const newer = cluster.stream(1);
  newer.connect("c");
  for (let step = 0; step < 200 && newer.inbox.length === 0; step++) {
    cluster.clock.advance(10);
    await cluster.pass();
  }
  assert.deepEqual(newer.words(), ["connack"]);
  const { sessions } = cluster.shards[await cluster.replace()] ?? assert.fail();
  for (let pass = 0; pass < 1000 && sessions.awaited.size > 0; pass++) await cluster.pass();
  assert.equal(sessions.awaited.size, 0);
});

test("a handoff may take longer than five seconds while its steps make progress", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  (await connect(cluster, silent, persistent, 0)).disconnect();
  await cluster.settled();
  separate(cluster, "hold");
  const moved = await connect(cluster, 0, persistent, 4000);
  // The store's responses to the new shard take another three seconds.
  const responses = cluster.answers[0] as PacedChannel;
  const { onSent } = responses;
  responses.onSent = () => {};
  separate(cluster, "release");
  do await cluster.pass();
  while (cluster.network.waiting > 0 || cluster.journals[0]?.pending === cluster.journals[0]?.committed);
  cluster.clock.advance(3000);
  responses.onSent = onSent;
  for (let waiting = responses.waiting; waiting > 0; waiting--) onSent();
  await cluster.settled();
  assert.deepEqual(moved.words(), ["connack present"]);
});

test("a backlog outlasts the move of its only worker, of which its shard learns late", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const busy = { ...persistent, properties: { ...persistent.properties, receiveMaximum: 1 } };
  const first = await connect(cluster, 0, busy, 0);
  first.subscribe("$share/g/jobs");
  const publisher = await cluster.persistent(0, "publisher");
  for (const job of ["1", "2", "3"]) publisher.publish("jobs", job, { qos: 1 });
  await cluster.settled();
  const brief = cluster.stream(2);
  brief.connect("c", busy);
  brief.disconnect();
  await cluster.settled();
  // Shard 0 confirms the routes of shard 1, and then hears nothing more from that shard.
  const [backlog, next] = [cluster.network.carrier(0), cluster.network.carrier(1)];
  next.hold(2);
  const worker = await connect(cluster, 1, persistent, 0);
  next.hold(0);
  next.release(2);
  await cluster.settled();
  backlog.hold(1);
  next.release(0);
  await elapse(cluster, 1500);
  backlog.release(1);
  await elapse(cluster, 300);
  assert.deepEqual(
    worker.words().map((words) => words.split(" ")[0]),
    ["connack", "1", "2", "3"],
  );
});
