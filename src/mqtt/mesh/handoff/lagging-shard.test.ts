// A node whose links work, but which hears nothing from the replicated log.
import assert from "node:assert/strict";
import { test } from "node:test";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";

const persistent = { cleanStart: false, properties: { sessionExpiryInterval: 1000 } } as const;

function start(folder: string, shards = 2): Promise<DurableCluster> {
  return DurableCluster.start({ folder, shards, seed: 5, leaseMilliseconds: 1e9 });
}

/** Holds back the store's responses to the first shard. */
function lag({ answers: [responses = assert.fail()] }: DurableCluster): Disposable {
  const { onSent } = responses;
  responses.onSent = () => {};
  return {
    [Symbol.dispose]() {
      responses.onSent = onSent;
      for (let { waiting } = responses; waiting > 0; waiting--) onSent();
    },
  };
}

async function elapse(cluster: DurableCluster, milliseconds: number): Promise<void> {
  for (let passed = 0; passed < milliseconds; passed += 100) {
    do await cluster.pass();
    while (cluster.network.waiting > 0);
    await cluster.journals[1]?.settled();
    cluster.clock.advance(100);
  }
}

test("a resumed session gets QoS 2 messages only after its connection is committed", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const older = await cluster.persistent(0, "c");
  older.subscribe("a", { qos: 2 });
  (await cluster.persistent(1, "publisher")).publish("a", "once", { qos: 2 });
  await cluster.settled();
  const resumed = cluster.stream(0);
  {
    using _ = lag(cluster);
    resumed.connect("c", persistent);
    await elapse(cluster, 1000);
    assert.deepEqual(resumed.words(), ["connack present"]);
  }
  await cluster.settled();
  assert.match(resumed.words().join(), /^once qos2 #1[^,]*$/);
});

test("a client's new status follows its will even if the will's receipt times out", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const watcher = await cluster.persistent(0, "watcher");
  watcher.subscribe("status", { qos: 1 });
  const will = { topic: "status", payload: Buffer.from("offline"), qos: 1, retain: false, properties: {} } as const;
  cluster.stream(1).connect("device", { will });
  await cluster.settled();
  watcher.take();
  {
    using _ = lag(cluster);
    const device = cluster.stream(0);
    device.connect("device");
    device.publish("status", "online", { qos: 1 });
    await elapse(cluster, 4000);
  }
  await cluster.settled();
  assert.deepEqual(watcher.words(), ["offline qos1 #1", "online qos1 #2"]);
});

// With the shorter time, the handoff begins only after the crash.
for (const milliseconds of [400, 2500]) {
  test(`a session claimed ${milliseconds} ms before a shard's crash gets none of its uncommitted messages`, async () => {
    using folder = testFolder();
    await using cluster = await start(folder.path, 3);
    (await cluster.persistent(0, "bystander")).subscribe("a", { qos: 1 });
    (await cluster.persistent(1, "mover")).subscribe("b", { qos: 2 });
    const [doomed, healthy] = [await cluster.persistent(2, "doomed"), await cluster.persistent(1, "healthy")];
    cluster.server.detach(2);
    // The preview of the second message waits on shard 0 for the inbox entry of the first.
    doomed.publish("a", "first", { qos: 1 });
    doomed.publish("b", "will be resent", { qos: 2, retain: true });
    await elapse(cluster, 300);
    const moved = cluster.stream(0);
    moved.connect("mover", persistent);
    await elapse(cluster, milliseconds);
    cluster.crash(2);
    await elapse(cluster, 3000);
    healthy.publish("b", "later", { qos: 1 });
    while (moved.inbox.length < 2) await elapse(cluster, 100);
    assert.deepEqual(moved.words(), ["connack present", "later qos1 #1"]);
  });
}

test("a client's new status follows its will even if the will's shard ends first", async () => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const watcher = await cluster.persistent(0, "watcher");
  watcher.subscribe("status", { qos: 1 });
  const will = { topic: "status", payload: Buffer.from("offline"), qos: 1, retain: false, properties: {} } as const;
  cluster.stream(1).connect("device", { will });
  await cluster.settled();
  watcher.take();
  {
    using _ = lag(cluster);
    const device = cluster.stream(0);
    device.connect("device");
    device.publish("status", "online", { qos: 1 });
    await elapse(cluster, 3000);
    cluster.crash(1);
    await elapse(cluster, 1000);
  }
  await cluster.settled();
  assert.deepEqual(watcher.words(), ["offline qos1 #1", "online qos1 #2"]);
});

const exchanges: Readonly<Record<string, (client: MemoryClient) => unknown>> = {
  "pubrec #1": (client) => client.publish("a", "perhaps new", { qos: 2 }),
  "pubrec #7 0x87": (client) => client.publish("$SYS/a", "refused", { qos: 2, packetId: 7 }),
  "pubcomp #7 0x92": (client) => client.answer("pubrel", 7),
};

for (const [response, send] of Object.entries(exchanges)) {
  test(`a resumed session gets "${response}" only after its connection is committed`, async () => {
    using folder = testFolder();
    await using cluster = await start(folder.path);
    (await cluster.persistent(0, "c")).publish("a", "unreleased", { qos: 2 });
    await cluster.settled();
    const resumed = cluster.stream(0);
    {
      using _ = lag(cluster);
      resumed.connect("c", persistent);
      send(resumed);
      await elapse(cluster, 1000);
      assert.deepEqual(resumed.words(), ["connack present"]);
    }
    await cluster.settled();
    assert.deepEqual(resumed.words(), [response]);
  });
}

test("behind a stalled link, a resumed session publishes only after its connection is committed", async (context) => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const watcher = await cluster.persistent(0, "watcher");
  watcher.subscribe("a", { qos: 1 });
  await cluster.persistent(0, "c");
  watcher.take();
  context.mock.getter(cluster.shards[0]?.mesh?.reachability ?? assert.fail(), "hasStalledLink", () => true);
  {
    using _ = lag(cluster);
    const resumed = cluster.stream(0);
    resumed.connect("c", persistent);
    resumed.publish("a", "unstored");
    resumed.publish("a", "stored", { qos: 1 });
    await elapse(cluster, 1000);
    assert.deepEqual(watcher.words(), ["unstored qos0"]);
  }
  await cluster.settled();
  assert.deepEqual(watcher.words(), ["stored qos1 #1"]);
});

test("on a node that may be evicted, the will of a stored session waits for a stalled link", async (context) => {
  using folder = testFolder();
  await using cluster = await start(folder.path);
  const watcher = await cluster.persistent(0, "watcher");
  watcher.subscribe("status", { qos: 1 });
  const will = { topic: "status", payload: Buffer.from("offline"), qos: 1, retain: false, properties: {} } as const;
  const device = await cluster.persistent(0, "device", { will });
  watcher.take();
  const reachability = cluster.shards[0]?.mesh?.reachability ?? assert.fail();
  const recovery = Promise.withResolvers<void>();
  context.mock.method(reachability, "isConfirmedAt", () => false);
  context.mock.method(reachability, "nextRecovery", () => recovery.promise);
  device.peer.end();
  await cluster.advance(2);
  assert.deepEqual(watcher.words(), []);
  context.mock.restoreAll();
  recovery.resolve();
  await cluster.advance(1);
  assert.deepEqual(watcher.words(), ["offline qos1 #1"]);
});
