import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { PublishPacket, SubscribeEntry } from "../../../foundation/protocol/mod.ts";

/** Levels of the topics; there is a filter for each choice of `a` or `+` in them. */
const levels = 10;

function overlapping(number: number): SubscribeEntry {
  const filter = Array.from({ length: levels }, (_, at) => ((number >> at) & 1 ? "+" : "a")).join("/");
  return { filter: `${filter}/x`, qos: 0, noLocal: false, retainAsPublished: false, retainHandling: 0 };
}

function entriesOf(count: number): SubscribeEntry[] {
  return Array.from({ length: 2 ** count }, (_, number) => overlapping(number));
}

const disconnect = { type: "disconnect", reasonCode: 0, properties: {} } as const;

function message(number: number): PublishPacket {
  const topic = `${"a/".repeat(levels)}${number}`;
  const payload = Buffer.alloc(0);
  return { type: "publish", topic, payload, qos: 1, packetId: number + 1, retain: false, dup: false, properties: {} };
}

test("a client with expensive messages yields to other clients between them, and all stay in order", async () => {
  const clock = new ManualClock();
  await using broker = new MemoryBroker({}, { clock, hooks: { beforePublish: () => clock.advance(5) } });
  const [client, other] = [broker.stream(), broker.stream()];
  client.connect("client");
  client.send({ type: "subscribe", packetId: 1, entries: entriesOf(levels), properties: {} });
  other.connect("other");
  await broker.settled();
  assert.equal(client.take().length, 2);
  other.take();
  client.send(...Array.from({ length: 60 }, (_, number) => message(number)));
  other.send({ type: "pingreq" });
  while (other.inbox.length === 0) await new Promise((resolve) => setImmediate(resolve));
  const before = client.take();
  assert.ok(before.length < 20, `${before.length} messages were heard before the ping was answered`);
  for (let turn = 0; turn < 20; turn++) await broker.settled();
  const acks = [...before, ...client.take()].map((packet) => (packet.type === "puback" ? packet.packetId : 0));
  assert.deepEqual(
    acks,
    Array.from({ length: 60 }, (_, number) => number + 1),
  );
});

test("what a client sent before its connection breaks off counts, even if it was put off for others", async () => {
  const clock = new ManualClock();
  await using broker = new MemoryBroker({}, { clock, hooks: { beforePublish: () => clock.advance(30) } });
  const [client, other] = [broker.stream(), broker.stream()];
  other.connect("other");
  other.send({ type: "subscribe", packetId: 1, entries: entriesOf(levels), properties: {} });
  const will = { topic: "w", payload: Buffer.alloc(0), qos: 0, retain: false, properties: {} } as const;
  client.connect("client", { will });
  await broker.settled();
  const { statistics, context } = broker.shard;
  client.send(...Array.from({ length: 60 }, (_, number) => message(number)), disconnect);
  while (statistics.messagesPublished === 0) await new Promise((resolve) => setImmediate(resolve));
  assert.ok(statistics.messagesPublished < 60);
  // A WebSocket, or a reset socket of node:net, tells of its end also while it is not read.
  for (const connection of context.connections) if (connection.clientId === "client") connection.onClosed("ECONNRESET");
  assert.ok(statistics.messagesPublished < 60, "others have their turns meanwhile");
  for (let turn = 0; turn < 20; turn++) await broker.settled();
  assert.deepEqual([statistics.messagesPublished, statistics.willsPublished, context.connections.size], [60, 0, 1]);
});

for (const [publishers, each] of [
  [1, 50],
  [50, 1],
  [10, 5],
] as const) {
  test(`a ping is not blocked by slow hooks for ${each} messages from each of ${publishers} clients`, async () => {
    const clock = new ManualClock();
    let calls = 0;
    const beforePublish = (): void => {
      calls++;
      clock.advance(14);
    };
    await using broker = new MemoryBroker({}, { clock, hooks: { beforePublish } });
    const [other, clients] = [broker.stream(), Array.from({ length: publishers }, () => broker.stream())];
    for (const [index, client] of [other, ...clients].entries()) client.connect(`c${index}`);
    await broker.settled();
    for (const client of [other, ...clients]) client.take();
    for (const client of clients) client.send(...Array.from({ length: each }, (_, number) => message(number)));
    other.send({ type: "pingreq" });
    while (other.inbox.length === 0) await new Promise((resolve) => setImmediate(resolve));
    assert.ok(calls <= 8, `${calls} messages were handled before the ping`);
    while (clients.some(({ inbox }) => inbox.length < each)) await broker.settled();
    for (const client of clients) {
      assert.deepEqual(
        client.take().map((packet) => (packet.type === "puback" ? packet.packetId : 0)),
        Array.from({ length: each }, (_, number) => number + 1),
      );
    }
  });
}
