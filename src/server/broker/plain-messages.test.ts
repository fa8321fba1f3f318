import assert from "node:assert/strict";
import { it } from "node:test";
import { inspect } from "node:util";
import mqtt from "mqtt";

import { createBroker, type EmbeddedBroker, type Hooks, type ReadonlyMessage, topicRewrite } from "../../mod.ts";

async function started(hooks: Hooks | readonly Hooks[] = [], shards = 1): Promise<EmbeddedBroker> {
  const broker = createBroker({ listeners: { mqtt: { addr: "127.0.0.1:0" } }, shards }, { hooks });
  await broker.start();
  return broker;
}

/** Publishes each payload to `a/INDEX` from a client that also subscribes, and returns what the client receives. */
async function exchange(broker: EmbeddedBroker, payloads: readonly string[]): Promise<string[]> {
  const url = `mqtt://127.0.0.1:${broker.listeners[0]?.port}`;
  const client = await mqtt.connectAsync(url, { clientId: "device", reconnectPeriod: 0 });
  const received: string[] = [];
  const done = Promise.withResolvers<void>();
  client.on("message", (topic, payload) => {
    if (received.push(`${topic} ${payload.toString()}`) === payloads.length) done.resolve();
  });
  await client.subscribeAsync("#", { qos: 1 });
  for (const [index, payload] of payloads.entries()) await client.publishAsync(`a/${index}`, payload, { qos: 1 });
  await done.promise;
  await client.endAsync();
  return received;
}

for (const shards of [1, 2]) {
  it(`a subscription of a broker with ${shards} shard(s) receives plain objects`, async () => {
    await using broker = await started([], shards);
    const kept: ReadonlyMessage[] = [];
    const done = Promise.withResolvers<void>();
    await broker.subscribe("a/#", (message) => void (kept.push(message) === 2 && done.resolve()));
    await exchange(broker, ["one", "two"]);
    await done.promise;
    const client = structuredClone(kept[0]?.client);
    // The kernel may put the publisher on another shard than the subscription.
    if (shards === 1 || client !== null) assert.equal(client?.id, "device");
    const common = { qos: 1, retain: false, properties: {}, publisherId: "device", client, payloadBytes: 3 };
    assert.deepEqual(kept, [
      { ...common, topic: "a/0", payload: Buffer.from("one") },
      { ...common, topic: "a/1", payload: Buffer.from("two") },
    ]);
    assert.equal(structuredClone(kept[1])?.topic, "a/1");
  });
}

const points: Readonly<Record<string, (keep: (message: ReadonlyMessage) => void) => Hooks>> = {
  beforePublish: (keep) => ({ beforePublish: (message) => keep(message) }),
  afterPublish: (keep) => ({ afterPublish: ({ message }) => keep(message) }),
  deliver: (keep) => ({ deliver: ({ message }) => keep(message) }),
};
for (const [point, hooksOf] of Object.entries(points)) {
  it(`a ${point} hook can keep, compare and print small and large messages`, async () => {
    const kept: ReadonlyMessage[] = [];
    await using broker = await started(hooksOf((message) => void kept.push(message)));
    const payloads = ["one", "x".repeat(20_000), "y".repeat(400_000), "z".repeat(400_000), "two"];
    await exchange(broker, payloads);
    assert.match(inspect(kept[2]), /topic: 'a\/2'.*<Buffer 79 79/s);
    assert.deepEqual(
      kept.map(({ payload }) => payload.toString()),
      payloads,
    );
    assert.notDeepEqual(kept[0], kept[4]);
    assert.deepEqual(kept[0], { ...kept[0] });
    assert.match(inspect(kept[0]), /topic: 'a\/0'.*<Buffer 6f 6e 65>/s);
    assert.match(JSON.stringify(kept[4]), /"topic":"a\/4"/);
  });
}

it("a listener's event has a plain message and a plain client", async () => {
  await using broker = await started();
  const published = Promise.withResolvers<ReadonlyMessage>();
  using _ = broker.on("afterPublish", ({ message }) => published.resolve(message));
  await exchange(broker, ["one"]);
  const { client, topic } = structuredClone(await published.promise);
  assert.deepEqual([topic, client?.id, client?.listener, client?.peer.address], ["a/0", "device", "mqtt", "127.0.0.1"]);
});

it("an assignment in a hook is validated and converted immediately", async () => {
  const seen: unknown[] = [];
  await using broker = await started({
    beforePublish(message) {
      try {
        message.topic = "a/#";
      } catch (error) {
        seen.push(error instanceof TypeError, message.topic);
      }
      message.payload = "größer";
      seen.push(Buffer.isBuffer(message.payload), message.payloadBytes);
    },
  });
  assert.deepEqual(await exchange(broker, ["one"]), ["a/0 größer"]);
  assert.deepEqual(seen, [true, "a/0", true, 8]);
});

it("hooks share one message object, which shows the changes of built-in hooks", async () => {
  const topics = new WeakMap<object, string>();
  const seen: unknown[] = [];
  await using broker = await started([
    { beforePublish: (message) => void topics.set(message, message.topic) },
    topicRewrite({ rules: [{ action: "publish", filter: "a/#", pattern: "^a/(.*)$", to: "b/$1" }] }),
    { beforePublish: (message) => void seen.push(topics.get(message), message.topic) },
  ]);
  assert.deepEqual(await exchange(broker, ["one"]), ["b/0 one"]);
  assert.deepEqual(seen, ["a/0", "b/0"]);
});
