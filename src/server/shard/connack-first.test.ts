import assert from "node:assert/strict";
import { test } from "node:test";
import { autoSubscribe } from "../../processing/builtins/mod.ts";
import { testFolder } from "../../../test/fixtures/store/journal-kind.ts";
import { DurableBroker } from "../../../test/fixtures/shard/durable-broker.ts";

test("messages for a hook's subscription follow a CONNACK that waits for the disk", async () => {
  using folder = testFolder();
  const hooks = autoSubscribe({ subscriptions: [{ filter: "cmd/%c", qos: 1 }] });
  await using broker = await DurableBroker.start(folder.path, 0, {}, { hooks });
  const publisher = broker.stream();
  publisher.connect("publisher");
  publisher.publish("cmd/c", "kept", { retain: true, qos: 1 });
  await broker.words(publisher, 2);
  const client = broker.stream();
  client.connect("c", { cleanStart: false, properties: { sessionExpiryInterval: 100 } });
  await new Promise((resolve) => setImmediate(resolve));
  publisher.publish("cmd/c", "live", { qos: 1 });
  const [first, ...messages] = await broker.words(client, 3);
  assert.equal(first, "connack");
  assert.deepEqual(messages.map((word) => word.split(" ")[0]).toSorted(), ["kept", "live"]);
});

test("a QoS 0 message for a client whose CONNACK waits for the disk follows the CONNACK", async () => {
  using folder = testFolder();
  const hooks = autoSubscribe({ subscriptions: [{ filter: "cmd/%c", qos: 1 }] });
  await using broker = await DurableBroker.start(folder.path, 0, {}, { hooks });
  const publisher = broker.stream();
  publisher.connect("publisher");
  await broker.words(publisher, 1);
  const client = broker.stream();
  client.connect("c", { properties: { sessionExpiryInterval: 100 } });
  await new Promise((resolve) => setImmediate(resolve));
  publisher.publish("cmd/c", "first");
  publisher.publish("cmd/c", "second");
  await broker.stored();
  assert.deepEqual(client.words(), ["connack", "first qos0", "second qos0"]);
});

const entry = { filter: "a", qos: 1, noLocal: false, retainAsPublished: false, retainHandling: 0 } as const;

for (const behind of [
  { type: "subscribe", packetId: 1, entries: [entry], properties: {} },
  { type: "disconnect", reasonCode: 0, properties: {} },
] as const) {
  test(`a client that is taken over while its CONNACK waits for the disk has no more done: ${behind.type}`, async () => {
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path);
    const first = broker.stream();
    const rest = { keepAlive: 0, will: null, userName: null, password: null, bridge: false } as const;
    const properties = { sessionExpiryInterval: 100 };
    // In one piece: what comes later is not read while CONNACK waits.
    first.send({ type: "connect", version: 5, clientId: "c", cleanStart: false, properties, ...rest }, behind);
    await new Promise((resolve) => setImmediate(resolve));
    assert.deepEqual(first.words(), []);
    const second = broker.stream();
    second.connect("c", { cleanStart: true });
    await broker.stored();
    assert.deepEqual([first.words(), second.words()], [["connack", "disconnect 0x8e"], ["connack"]]);
    const { router, statistics } = broker.shard;
    assert.deepEqual([router.subscriptionCount, statistics.clients], [0, 1]);
  });
}
