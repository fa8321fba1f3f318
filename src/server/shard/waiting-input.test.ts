import assert from "node:assert/strict";
import { test } from "node:test";
import { type ConnectPacket } from "../../foundation/protocol/mod.ts";
import { DropReason } from "../../mqtt/session/mod.ts";
import { connectOutcome } from "../../../test/fixtures/shard/connect-outcome.ts";
import type { MemoryClient } from "../../../test/fixtures/shard/memory-client.ts";
import { MemoryCluster } from "../../../test/fixtures/shard/memory-cluster.ts";
import { tenantLogin } from "../../../test/fixtures/shard/tenant-login.ts";

const will = { topic: "t", payload: Buffer.from("will"), qos: 0, retain: false, properties: {} } as const;
const limited = { max_messages_per_second: 10 };
const persistent = { cleanStart: false, properties: { sessionExpiryInterval: 60 } };

async function connect(
  broker: MemoryCluster,
  clientId: string,
  { shard = 0, ...change }: Partial<ConnectPacket> & { shard?: number } = {},
): Promise<MemoryClient> {
  const client = broker.stream(shard);
  client.connect(clientId, { userName: "acme", ...change });
  await broker.settled();
  assert.match(client.words().join(), /^connack/);
  return client;
}

/** Subscribes to `t`, and returns a function that lists all payloads so far. */
async function watch(broker: MemoryCluster): Promise<() => string[]> {
  const reader = await connect(broker, "reader", { shard: 2 });
  reader.subscribe("t");
  await broker.settled();
  return () =>
    reader.inbox.flatMap((packet) =>
      packet.type === "publish" ? [Buffer.from(packet.payload).toString().trim()] : [],
    );
}

const numbers = (from: number, count: number): string[] => Array.from({ length: count }, (_, at) => `${from + at}`);

async function publish(broker: MemoryCluster, client: MemoryClient, payloads: string[], bytes = 0): Promise<void> {
  for (const payload of payloads) client.publish("t", payload.padEnd(bytes));
  await broker.settled();
}

async function advance(broker: MemoryCluster, seconds: number): Promise<void> {
  for (let step = 0; step < seconds * 5; step++) await broker.advance(0.2);
}

const dropped = ({ shards }: MemoryCluster): number =>
  shards.reduce((sum, { statistics }) => sum + (statistics.messagesDropped[DropReason.rateLimited] ?? 0), 0);

/** Hooks that hold every message until `release` is called. */
function slowHooks(): { hooks: typeof tenantLogin; release: () => void } {
  const { promise, resolve } = Promise.withResolvers<undefined>();
  return { hooks: { ...tenantLogin, beforePublish: () => promise }, release: () => resolve(undefined) };
}

for (const shards of [1, 3]) {
  test(`the throttled messages of three connections arrive in order, within the limit (${shards} shards)`, async () => {
    await using broker = new MemoryCluster({ shards, seed: 1, settings: limited });
    const received = await watch(broker);
    for (let round = 0; round < 3; round++) {
      const client = await connect(broker, "gw", { shard: round % 2, will });
      await publish(broker, client, numbers(round * 40, 40));
      client.disconnect();
      client.peer.end();
    }
    await advance(broker, 8);
    assert.ok(received().length <= 92, `${received().length} messages in 8 s`);
    await advance(broker, 5);
    assert.deepEqual(received(), numbers(0, 120));
    assert.equal(broker.shards.flatMap(({ context }) => [...context.connections]).length, 1);
  });

  for (const end of ["DISCONNECT", "a reset", "no close"] as const) {
    test(`messages behind a hook precede the next connection after ${end} (${shards} shards)`, async () => {
      const { hooks, release } = slowHooks();
      await using broker = new MemoryCluster({ shards, seed: 2, hooks });
      const received = await watch(broker);
      const old = await connect(broker, "gw", { will, ...persistent });
      // The larger messages stay in the socket.
      await publish(broker, old, numbers(0, 50), end === "a reset" ? 0 : 2000);
      if (end === "DISCONNECT") old.disconnect();
      if (end === "a reset") old.peer.destroy();
      const next = await connect(broker, "gw", { shard: 1, ...persistent });
      next.publish("t", "new");
      next.send({ type: "pingreq" });
      await advance(broker, 0.4);
      assert.deepEqual([next.words(), old.closed], [["pingresp"], true]);
      release();
      await advance(broker, 1);
      assert.deepEqual(received(), [...numbers(0, 50), ...(end === "DISCONNECT" ? [] : ["will"]), "new"]);
    });
  }

  for (const cause of ["a rate limit", "a hook"]) {
    test(`a client that exits behind ${cause} frees its tenant's connection (${shards} shards)`, async () => {
      const { hooks, release } = slowHooks();
      const settings = {
        ...(cause === "a hook" ? {} : limited),
        tenant_defaults: { max_connections: 2 },
      } as const;
      await using broker = new MemoryCluster({ shards, seed: 3, settings, hooks });
      if (cause !== "a hook") release();
      const received = await watch(broker);
      const client = await connect(broker, "gw");
      await publish(broker, client, numbers(0, 20));
      client.peer.end();
      await broker.settled();
      await connect(broker, "other", { shard: 1 });
      const returning = broker.stream(1);
      returning.connect("gw", { userName: "acme" });
      await broker.settled();
      assert.equal(await connectOutcome(broker, returning), "closed");
      release();
      await advance(broker, 2);
      assert.deepEqual(received(), numbers(0, 20));
      const counts = broker.shards.map(({ statistics }) => statistics.tenants.named("acme").clients);
      assert.deepEqual(counts, shards === 1 ? [2] : [0, 1, 1]);
    });
  }
}

test("a new connection waits at most 30 s, and the remaining messages are counted", async () => {
  await using broker = new MemoryCluster({ shards: 1, seed: 4, settings: { max_messages_per_second: 1 } });
  const received = await watch(broker);
  const old = await connect(broker, "gw");
  await publish(broker, old, numbers(0, 100));
  await publish(broker, await connect(broker, "gw"), ["new"]);
  await advance(broker, 33);
  assert.ok(dropped(broker) > 60 && dropped(broker) < 72, `${dropped(broker)} dropped`);
  assert.deepEqual(received(), [...numbers(0, 100 - dropped(broker)), "new"]);
  assert.deepEqual([old.words(), old.closed], [["disconnect 0x8e"], true]);
});

test("waiting messages beyond 8 MiB are counted, and a DISCONNECT behind them discards the will", async () => {
  await using broker = new MemoryCluster({ shards: 1, seed: 5, settings: limited });
  const old = await connect(broker, "gw", { will });
  await publish(broker, old, numbers(0, 60), 256 * 1024);
  old.disconnect();
  await connect(broker, "gw");
  await advance(broker, 5);
  const statistics = broker.shards[0]?.statistics;
  assert.deepEqual([statistics?.messagesPublished, dropped(broker), statistics?.willsPublished], [43, 17, 0]);
});

test("a waiting QoS 2 message that the client resends after a takeover is published once", async () => {
  const { hooks, release } = slowHooks();
  await using broker = new MemoryCluster({ shards: 2, seed: 6, hooks });
  const received = await watch(broker);
  for (const shard of [0, 1]) {
    const client = await connect(broker, "gw", { shard, ...persistent });
    for (const payload of ["a", "b"]) client.publish("t", payload, { qos: 2, dup: shard === 1 });
    await broker.settled();
  }
  release();
  await advance(broker, 1);
  assert.deepEqual(received(), ["a", "b"]);
});

for (const shards of [1, 2]) {
  test(`a publisher that resends its window after each takeover causes no duplicate (${shards} shards)`, async () => {
    await using broker = new MemoryCluster({ shards, seed: 7, settings: limited });
    const received = await watch(broker);
    let acknowledged = 0;
    for (let round = 0, sent = 0; round < 6; round++) {
      const client = broker.stream(round % 2);
      client.connect("gw", persistent);
      for (let at = acknowledged; at < Math.min(50, acknowledged + 30); at++) {
        client.publish("t", `${at}`, { qos: 1, packetId: at + 1, dup: at < sent });
        sent = Math.max(sent, at + 1);
      }
      await broker.settled();
      await advance(broker, 1);
      acknowledged += client.take().filter(({ type }) => type === "puback").length;
    }
    assert.deepEqual([received(), acknowledged, dropped(broker)], [numbers(0, 50), 50, 0]);
  });
}

test("a takeover from another shard reads the messages and the DISCONNECT that are still in the socket", async () => {
  await using broker = new MemoryCluster({ shards: 2, seed: 8 });
  const old = await connect(broker, "gw", { will });
  // The shard gets to this socket only after the new connection.
  for (const { channel } of broker.shards[0]?.context.connections ?? []) channel.pause();
  const received = await watch(broker);
  old.publish("t", "last");
  old.disconnect();
  await publish(broker, await connect(broker, "gw", { shard: 1 }), ["new"]);
  assert.deepEqual(received(), ["last", "new"]);
});
