import assert from "node:assert/strict";
import { test } from "node:test";
import { allowed, type Authorizer } from "../../../security/authentication/mod.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import { type ConnectPacket, ReasonCode } from "../../../foundation/protocol/mod.ts";
import { MemoryListener } from "../../../network/transport/mod.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { tenantLogin } from "../../../../test/fixtures/shard/tenant-login.ts";

async function connect(
  broker: MemoryBroker,
  mountPoint: string,
  clientId: string,
  change: Partial<ConnectPacket> = {},
): Promise<MemoryClient> {
  const context = { ...broker.context, mountPoint };
  const listener = new MemoryListener(broker.shard.turn, (channel) => broker.shard.accept(channel, context));
  const client = new MemoryClient(listener.connect() ?? assert.fail("refused"));
  client.connect(clientId, change);
  await broker.settled();
  return client;
}

async function subscriber(
  broker: MemoryBroker,
  mountPoint: string,
  filter: string,
  change: Partial<ConnectPacket> = {},
): Promise<MemoryClient> {
  const client = await connect(broker, mountPoint, `${mountPoint} ${filter}`, change);
  client.subscribe(filter);
  await broker.settled();
  return client;
}

function topics(client: MemoryClient): string[] {
  return client.take().flatMap((packet) => (packet.type === "publish" ? [packet.topic] : []));
}

test("clients of a mounted listener never see the prefix, and other clients see the whole topic", async () => {
  await using broker = new MemoryBroker();
  const inside = await subscriber(broker, "m/", "#");
  const outside = await subscriber(broker, "", "#");
  for (const topic of ["a", "$x/y", "$SYS/x"]) inside.publish(topic, "1");
  await broker.settled();
  for (const topic of ["m/b", "b", "m", "m/"]) outside.publish(topic, "2", { qos: 1 });
  await broker.settled();
  assert.deepEqual(topics(inside), ["a", "$x/y", "$SYS/x", "b"]);
  assert.deepEqual(topics(outside), ["m/a", "m/$x/y", "m/$SYS/x", "m/b", "b", "m", "m/"]);
});

test("wills and retained messages are mounted", async () => {
  await using broker = new MemoryBroker();
  const will = { topic: "gone", payload: Buffer.from("x"), qos: 0, retain: true, properties: {} } as const;
  (await connect(broker, "m/", "device", { will })).peer.end();
  await broker.settled();
  assert.deepEqual(topics(await subscriber(broker, "m/", "+")), ["gone"]);
  assert.deepEqual(topics(await subscriber(broker, "", "#")), ["m/gone"]);
});

test("the mount point follows the share name of a shared subscription", async () => {
  await using broker = new MemoryBroker();
  const member = await subscriber(broker, "m/", "$share/g/a");
  await broker.actions.publish({ topic: "m/a" });
  await broker.settled();
  member.unsubscribe("$share/g/a");
  await broker.settled();
  await broker.actions.publish({ topic: "m/a" });
  await broker.settled();
  assert.deepEqual(topics(member), ["a"]);
});

test("a resumed session gets no messages from its earlier mount point", async () => {
  await using broker = new MemoryBroker();
  const kept = { cleanStart: false, properties: { sessionExpiryInterval: 60 } };
  (await connect(broker, "one/", "c", kept)).subscribe("#");
  await broker.settled();
  const moved = await connect(broker, "two/", "c", kept);
  await broker.actions.publish({ topic: "one/secret", qos: 1 });
  await broker.settled();
  assert.deepEqual(moved.words(), ["connack present"]);
});

test("access rules see the mount point but not the tenant", async () => {
  const seen: string[] = [];
  const authorizer: Authorizer = {
    permissionsOf: ({ clientId }) => ({
      mayConnect: () => (seen.push(clientId), allowed),
      mayPublish: (topic) => (seen.push(`publish ${topic}`), allowed),
      maySubscribe: ({ filter }) => (seen.push(`subscribe ${filter}`), allowed),
      mayReceive: (topic) => seen.push(`receive ${topic}`) > 0,
    }),
    explain: () => ({ allowed: true, explanation: "" }),
    close() {},
  };
  await using broker = new MemoryBroker({}, { authorizer, hooks: tenantLogin });
  const client = await subscriber(broker, "m/", "+", { userName: "acme" });
  client.publish("a", "1");
  await broker.settled();
  assert.deepEqual(seen, ["m/ +", "subscribe m/+", "publish m/a", "receive m/a"]);
  assert.deepEqual(topics(client), ["a"]);
});

for (const [mountPoint, userName] of [
  ["m/n/", null],
  ["", "acme"],
  ["m/", "acme"],
] as const) {
  const who = `a client with mount point "${mountPoint}" and tenant ${userName}`;
  test(`topic limits apply to the names that ${who} uses`, async () => {
    await using broker = new MemoryBroker({ max_topic_levels: 2, max_topic_bytes: 4 }, { hooks: tenantLogin });
    const client = await connect(broker, mountPoint, "c", { userName });
    for (const name of ["a/bc", "//a", "abcde"]) {
      client.publish(name, "", { qos: 1 });
      client.subscribe(name, { qos: 0 });
    }
    await broker.settled();
    const refused = `suback ${ReasonCode.topicFilterInvalid}`;
    assert.deepEqual(client.words(), [
      "connack",
      "puback #1 0x10",
      "suback 0",
      "puback #3 0x90",
      refused,
      "puback #5 0x90",
      refused,
    ]);
  });

  test(`a name that is too long with the prefix is rejected without disconnecting ${who}`, async () => {
    await using broker = new MemoryBroker({}, { hooks: tenantLogin });
    const client = await connect(broker, mountPoint, "c", { userName });
    client.publish("x".repeat(65_535), "", { qos: 1 });
    client.subscribe("x".repeat(65_535));
    await broker.settled();
    assert.deepEqual(client.words(), ["connack", "puback #1 0x90", `suback ${ReasonCode.topicFilterInvalid}`]);
  });
}

test("a mount point with a wildcard or a reserved start is a configuration error", () => {
  for (const mount of ["", "a/+/", "#", "$akasa-", "a\n"]) {
    assert.throws(
      () => createConfig({ listeners: { mqtt: { addr: "127.0.0.1:0", mount_point: mount } } }),
      /mount_point/,
    );
  }
});
