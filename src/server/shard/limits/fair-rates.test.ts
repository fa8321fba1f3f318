import assert from "node:assert/strict";
import { test } from "node:test";
import { accept } from "../../../mqtt/hooks/mod.ts";
import { type ConnectPacket } from "../../../foundation/protocol/mod.ts";
import { DropReason } from "../../../mqtt/session/mod.ts";
import { connectOutcome } from "../../../../test/fixtures/shard/connect-outcome.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { MemoryCluster } from "../../../../test/fixtures/shard/memory-cluster.ts";
import { tenantLogin } from "../../../../test/fixtures/shard/tenant-login.ts";

type AnyBroker = MemoryBroker | MemoryCluster;

async function connect(
  broker: AnyBroker,
  clientId: string,
  { shard = 0, ...change }: Partial<ConnectPacket> & { shard?: number } = {},
): Promise<MemoryClient> {
  const client = broker.stream(shard);
  client.connect(clientId, { userName: "acme", ...change });
  await broker.settled();
  assert.match(client.words().join(), /^connack/);
  return client;
}

function publish(client: MemoryClient, count: number, payload = "x", qos: 0 | 1 = 1): void {
  for (let index = 0; index < count; index++) client.publish("t", payload, { qos });
}

async function ticks(broker: AnyBroker, count: number, each = (): void => {}): Promise<void> {
  for (let tick = 0; tick < count; tick++) {
    each();
    await broker.settled();
    await broker.advance(0.1);
  }
}

const dropped = ({ shard }: MemoryBroker): number => shard.statistics.messagesDropped[DropReason.rateLimited] ?? 0;

test("a large message waits for a shared byte limit, and the other clients' packets do not", async () => {
  await using broker = new MemoryBroker({ tenant_defaults: { bytes_per_second: 10_000 } }, { hooks: tenantLogin });
  const [offender, bystander] = [await connect(broker, "offender"), await connect(broker, "bystander")];
  publish(offender, 1, "x".repeat(50_000));
  await broker.settled();
  for (const client of [offender, bystander]) client.send({ type: "pingreq" });
  publish(bystander, 1);
  await broker.settled();
  assert.deepEqual([offender.words(), bystander.words()], [["pingresp"], ["pingresp", "puback #1 0x10"]]);
  await ticks(broker, 35);
  assert.deepEqual(offender.words(), []);
  await ticks(broker, 10);
  assert.deepEqual(offender.words(), ["puback #1 0x10"]);
});

for (const shards of [1, 2]) {
  test(`busy clients divide what a modest client leaves of a shared limit (${shards} shards)`, async () => {
    const settings = { tenant_defaults: { messages_per_second: 100 } };
    await using broker = new MemoryCluster({ shards, seed: 1, settings, hooks: tenantLogin });
    const busy: MemoryClient[] = [];
    for (const shard of [0, 0, 0, 1]) busy.push(await connect(broker, `busy ${busy.length}`, { shard }));
    const modest = await connect(broker, "modest", { shard: 1 });
    for (const client of busy) publish(client, 400);
    await ticks(broker, 40);
    for (const client of busy) client.take();
    await ticks(broker, 50, () => {
      assert.ok(modest.take().length <= 1);
      publish(modest, 1);
    });
    publish(modest, 1);
    await broker.settled();
    assert.equal(modest.words().at(-1), "puback #51 0x10");
    // 500 messages in five seconds, of which the modest client has used 50.
    for (const { inbox } of busy) assert.ok(inbox.length > 85 && inbox.length < 140, `${inbox.length} messages`);
  });

  test(`a client gets no new burst by reconnecting (${shards} shards)`, async () => {
    await using broker = new MemoryCluster({ shards, seed: 2, settings: { max_messages_per_second: 10 } });
    let acknowledged = 0;
    for (let shard = 0; shard < 6; shard++) {
      const client = await connect(broker, "c", { shard });
      publish(client, 10);
      await broker.settled();
      acknowledged += client.take().length;
    }
    assert.equal(acknowledged, 11);
    // The waiting messages of all connections are published first.
    await ticks(broker, 70);
    const rested = await connect(broker, "c");
    publish(rested, 10);
    await broker.settled();
    assert.equal(rested.take().length, 10);
  });
}

test("a client that exceeds a shared outbound limit does not cost another client its QoS 0 messages", async () => {
  await using broker = new MemoryBroker({ tenant_defaults: { messages_out_per_second: 100 } }, { hooks: tenantLogin });
  const [greedy, modest] = [await connect(broker, "greedy"), await connect(broker, "modest")];
  greedy.subscribe("t");
  modest.subscribe("modest");
  const publisher = await connect(broker, "publisher");
  await ticks(broker, 20, () => {
    publish(publisher, 200, "x", 0);
    for (let index = 0; index < 3; index++) publisher.publish("modest", "y");
  });
  assert.equal(modest.words().filter((word) => word === "y qos0").length, 60);
  assert.ok(greedy.inbox.length < 300, `${greedy.inbox.length} messages`);
  assert.equal(greedy.inbox.length - 1 + dropped(broker), 4000);
});

test("a throttled client's acknowledgements are handled, so it keeps receiving", async () => {
  await using broker = new MemoryBroker({ max_bytes_per_second: 100 });
  const client = await connect(broker, "c", { properties: { receiveMaximum: 1 } });
  client.subscribe("in");
  publish(client, 100);
  const publisher = await connect(broker, "publisher");
  for (const payload of ["a", "b"]) publisher.publish("in", payload, { qos: 1 });
  await broker.settled();
  client.take();
  client.answer("puback", 1);
  await broker.settled();
  assert.deepEqual(client.words(), ["b qos1 #2"]);
});

test("a flood of PINGREQs counts towards the byte limit", async () => {
  await using broker = new MemoryBroker({ max_bytes_per_second: 100 });
  const client = await connect(broker, "c");
  client.send(...Array.from({ length: 1000 }, () => ({ type: "pingreq" }) as const));
  await broker.settled();
  assert.equal(client.take().length, 150);
});

test("messages that wait for a rate limit are published after their client has closed the connection", async () => {
  await using broker = new MemoryBroker({ max_messages_per_second: 10 });
  const client = await connect(broker, "c");
  publish(client, 30, "x", 0);
  client.peer.end();
  await ticks(broker, 25);
  assert.deepEqual([broker.shard.statistics.messagesPublished, broker.shard.statistics.clients], [30, 0]);
});

test("a client that is not read because its backlog is full still gets PINGRESPs", async () => {
  await using broker = new MemoryBroker({ max_messages_per_second: 1, max_output_bytes_per_connection: 131_072 });
  const client = await connect(broker, "c", { keepAlive: 2 });
  publish(client, 100, "x".repeat(2000), 0);
  client.send({ type: "pingreq" });
  await ticks(broker, 18);
  assert.deepEqual([client.words(), client.closed], [["pingresp"], false]);
});

test("a client at its tenant's quotas can take over its connection on another shard", async () => {
  const settings = {
    max_sessions: 1,
    tenant_defaults: { max_connections: 1, max_sessions: 1 },
  } as const;
  await using broker = new MemoryCluster({ shards: 3, seed: 5, settings, hooks: tenantLogin });
  for (let shard = 0; shard < 12; shard++) {
    await connect(broker, "c", { shard, cleanStart: shard % 4 < 2, properties: { sessionExpiryInterval: shard % 2 } });
  }
  const other = broker.stream(0);
  other.connect("other", { userName: "acme" });
  await broker.settled();
  assert.equal(await connectOutcome(broker, other), "closed");
});

for (const settings of [{ max_queued_bytes: 4000 }, { tenant_defaults: { max_will_bytes: 4000 } }]) {
  test(`a client can take over its own will on another shard at ${JSON.stringify(settings)}`, async () => {
    await using broker = new MemoryCluster({
      shards: 2,
      seed: 5,
      settings,
      hooks: tenantLogin,
    });
    const will = { topic: "will", payload: Buffer.alloc(2000), qos: 0, retain: false, properties: {} } as const;
    for (let shard = 0; shard < 6; shard++) {
      await connect(broker, "c", { shard, will, cleanStart: shard < 3, properties: { sessionExpiryInterval: 60 } });
      await ticks(broker, 2);
    }
    const other = broker.stream(0);
    other.connect("other", { userName: "acme", will });
    await broker.settled();
    assert.equal(await connectOutcome(broker, other), "closed");
  });
}

test("a client at its tenant's max_subscriptions can start again on another shard", async () => {
  const settings = { tenant_defaults: { max_subscriptions: 600 } };
  await using broker = new MemoryCluster({ shards: 2, seed: 5, settings, hooks: tenantLogin });
  for (const shard of [0, 1]) {
    const client = await connect(broker, "c", { shard });
    const options = { qos: 0, noLocal: false, retainAsPublished: false, retainHandling: 0 } as const;
    const entries = Array.from({ length: 600 }, (_, index) => ({ filter: `t/${index}`, ...options }));
    client.send({ type: "subscribe", packetId: 1, entries, properties: {} });
    await broker.settled();
    assert.equal(broker.shards[shard]?.statistics.tenants.named("acme").subscriptions, 600);
  }
});

for (const settings of [
  { max_bytes_out_per_second: 100 },
  { max_user_bytes_out_per_second: 100 },
  { tenant_defaults: { bytes_out_per_second: 100 } },
]) {
  test(`a new customer does not inherit a deleted tenant's debt at ${JSON.stringify(settings)}`, async () => {
    const hooks = { authenticate: () => accept({ tenant: "acme", userName: "ann" }) };
    await using broker = new MemoryCluster({ shards: 2, seed: 1, settings, hooks });
    for (const payload of ["x".repeat(50_000), "y"]) {
      const client = await connect(broker, "c", { shard: payload.length });
      client.subscribe("t");
      publish(client, 2, payload, 0);
      await ticks(broker, 2);
      assert.equal(client.take().filter(({ type }) => type === "publish").length, payload === "y" ? 2 : 1);
      const deletion = { isDone: false };
      const deleting = broker.actions[0]
        ?.call("deleteTenant", { tenant: "acme" })
        .finally(() => (deletion.isDone = true));
      while (!deletion.isDone) await ticks(broker, 1);
      assert.equal((await deleting)?.ok, true);
    }
  });
}
