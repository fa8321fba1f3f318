import assert from "node:assert/strict";
import { test } from "node:test";
import type { Authenticator, Verdict } from "../../../security/authentication/mod.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { MemoryCluster } from "../../../../test/fixtures/shard/memory-cluster.ts";
import { DropReason, Limit } from "../../session/mod.ts";

/** Believes everybody. */
const believing: Authenticator = {
  authenticate: ({ userName }): Verdict => ({ kind: "accepted", userName }),
  close: () => {},
};

async function connected(broker: MemoryBroker, clientId: string, userName = "u"): Promise<MemoryClient> {
  const client = broker.stream();
  client.connect(clientId, { userName, properties: { receiveMaximum: 1000 } });
  await broker.settled();
  client.take();
  return client;
}

test("a client gets no more QoS 1 messages in a second than it may, and the others later", async () => {
  await using broker = new MemoryBroker({ max_messages_out_per_second: 10 });
  const reader = await connected(broker, "reader");
  reader.subscribe("t");
  const writer = await connected(broker, "writer");
  for (let index = 0; index < 30; index++) writer.publish("t", "x", { qos: 1 });
  await broker.settled();
  const first = reader.words().filter((word) => word.startsWith("x")).length;
  assert.ok(first >= 10 && first <= 12, `${first} at once`);
  const { statistics } = broker.shard;
  assert.deepEqual([statistics.clientsHeldOut, statistics.limitsReached[Limit.messageRateOut]], [1, 1]);
  for (let second = 0; second < 4; second++) await broker.advance(1);
  assert.equal(first + reader.words().length, 30);
  assert.equal(statistics.clientsHeldOut, 0);
});

test("QoS 0 messages beyond the bytes that a client may get are dropped, with a reason of their own", async () => {
  await using broker = new MemoryBroker({ max_bytes_out_per_second: 10_000 });
  const reader = await connected(broker, "reader");
  reader.subscribe("t");
  const writer = await connected(broker, "writer");
  for (let index = 0; index < 30; index++) writer.publish("t", "x".repeat(1000));
  await broker.settled();
  const dropped = broker.shard.statistics.messagesDropped[DropReason.rateLimited] as number;
  assert.ok(dropped >= 19 && dropped <= 21, `${dropped} dropped`);
  assert.equal(reader.take().filter(({ type }) => type === "publish").length, 30 - dropped);
});

test("all clients of a user share its limit, and other users' clients do not", async () => {
  await using broker = new MemoryBroker({ max_user_messages_per_second: 10 }, { authenticator: believing });
  const clients = [await connected(broker, "a", "ann"), await connected(broker, "b", "ann")];
  const other = await connected(broker, "c", "bob");
  for (let index = 0; index < 10; index++) {
    for (const client of clients) client.publish("t", "x");
    await broker.settled();
  }
  const { statistics } = broker.shard;
  assert.ok(statistics.messagesPublished <= 12, `${statistics.messagesPublished} at once`);
  const before = statistics.messagesPublished;
  for (let index = 0; index < 10; index++) other.publish("t", "x");
  await broker.settled();
  assert.equal(statistics.messagesPublished, before + 10);
});

test("all clients of a group share its limit, and a limit that is set later replaces it", async () => {
  const authenticator: Authenticator = {
    ...believing,
    // A token may name a group twice.
    authenticate: ({ userName }): Verdict => ({ kind: "accepted", userName, groups: ["meters", "meters"] }),
  };
  const group_limits = { meters: { messages_per_second: 10 } };
  await using broker = new MemoryBroker({ group_limits }, { authenticator });
  const clients = [await connected(broker, "a", "ann"), await connected(broker, "b", "bob")];
  for (let index = 0; index < 10; index++) {
    for (const client of clients) client.publish("t", "x");
    await broker.settled();
  }
  const { statistics } = broker.shard;
  assert.ok(statistics.messagesPublished >= 10 && statistics.messagesPublished <= 12, "not all at once");
  broker.shard.admission.rates.set("group", "meters", { messagesIn: 0, bytesIn: 0, messagesOut: 0, bytesOut: 0 });
  await broker.settled();
  assert.equal(statistics.messagesPublished, 20);
});

test("limits that an operator sets apply to connected clients, and end with them", async () => {
  await using broker = new MemoryBroker({}, { authenticator: believing });
  const client = await connected(broker, "a", "ann");
  const { rates } = broker.shard.admission;
  rates.set("client", "a", { messagesIn: 5, bytesIn: 0, messagesOut: 0, bytesOut: 0 });
  await broker.settled();
  for (let index = 0; index < 20; index++) client.publish("t", "x");
  await broker.settled();
  const { statistics } = broker.shard;
  assert.ok(statistics.messagesPublished <= 7, `${statistics.messagesPublished} at once`);
  assert.equal(statistics.clientsHeldIn, 1);
  rates.set("client", "a", null);
  await broker.settled();
  assert.deepEqual([statistics.messagesPublished, statistics.clientsHeldIn], [20, 0]);
});

test("limits that are set for many one after the other cost each connected client no more than two looks", async () => {
  await using broker = new MemoryBroker({}, { authenticator: believing });
  const client = await connected(broker, "a", "ann");
  const { limits } = broker.context;
  let looks = 0;
  Object.defineProperty(broker.context, "limits", {
    get() {
      looks++;
      return limits;
    },
  });
  const { rates } = broker.shard.admission;
  const five = { messagesIn: 5, bytesIn: 0, messagesOut: 0, bytesOut: 0 };
  for (let index = 0; index < 50; index++) rates.set("client", `c${index}`, five);
  rates.set("client", "a", five);
  await broker.settled();
  assert.ok(looks <= 2, `${looks} looks`);
  for (let index = 0; index < 20; index++) client.publish("t", "x");
  await broker.settled();
  assert.equal(broker.shard.statistics.clientsHeldIn, 1);
});

test("clients that have reloaded their limits still share them in memory", async () => {
  await using broker = new MemoryBroker({}, { authenticator: believing });
  await connected(broker, "a");
  broker.shard.admission.rates.set("client", "b", { messagesIn: 5, bytesIn: 0, messagesOut: 0, bytesOut: 0 });
  await broker.settled();
  const [connection] = broker.shard.context.connections;
  assert.equal(connection?.limits, broker.context.limits);
});

test("the clients of a listener share its limit even if they are on different shards", async () => {
  await using cluster = new MemoryCluster({ shards: 2, seed: 3 });
  for (const shard of [0, 1]) {
    cluster.stream(shard).connect(`c${shard}`);
  }
  await cluster.settled();
  cluster.shards[0]?.admission.rates.set("listener", "memory", {
    messagesIn: 10,
    bytesIn: 0,
    messagesOut: 0,
    bytesOut: 0,
  });
  await cluster.settled();
  for (const { admission } of cluster.shards) {
    assert.deepEqual([...admission.rates.all.keys()], ["listener memory"]);
  }
});
