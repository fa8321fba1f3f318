import assert from "node:assert/strict";
import { it } from "node:test";

import { packets, RawClient, temporaryFolder } from "../../../test/kit/mod.ts";
import { startEmbedded } from "../../../test/kit/embedded-under-test.ts";
import { ManualClock } from "../../foundation/base/mod.ts";

const smallQueues = { max_in_mem_pending_messages: 400 };

it("a subscription sees the publisher of a live message, but no later client for a will or a retained message", async () => {
  await using site = await startEmbedded();
  const seen: unknown[] = [];
  const done = Promise.withResolvers<void>();
  const { client } = await site.connect({ clientId: "c", will: { topic: "will", payload: Buffer.from("") } });
  await client.publishAsync("retained", "1", { qos: 1, retain: true });
  await site.broker.subscribe("+", (message) => {
    if (seen.push([message.topic, message.client?.id]) === 3) done.resolve();
  });
  await client.subscribeAsync("other");
  await client.publishAsync("live", "", { qos: 1 });
  await site.connect({ clientId: "c" });
  await done.promise;
  assert.deepEqual(seen, [
    ["retained", undefined],
    ["live", "c"],
    ["will", undefined],
  ]);
});

for (const [shards, filter] of [
  [1, "+"],
  [2, "+"],
  [1, "$share/g/+"],
] as const) {
  it(`a loop of awaited publish calls does not overrun a subscriber of ${filter} with ${shards} shard(s)`, async () => {
    await using site = await startEmbedded({}, { ...smallQueues, shards });
    const reader = await site.connect({ properties: { receiveMaximum: 8 } });
    await reader.client.subscribeAsync(filter, { qos: 1 });
    const sent = Array.from({ length: 1000 }, (_, index) => String(index));
    for (const topic of sent) assert.deepEqual(await site.broker.publish({ topic, qos: 1 }), { outcome: "matched" });
    assert.deepEqual(
      (await reader.receive(sent.length)).map(({ topic }) => topic),
      sent,
    );
  });
}

it("publish reports what a stalled subscriber loses, and keeps serving a bystander", async () => {
  await using site = await startEmbedded({}, smallQueues);
  const [stalled, bystander] = [await site.connect({ properties: { receiveMaximum: 1 } }), await site.connect()];
  for (const { client } of [stalled, bystander]) await client.subscribeAsync("a", { qos: 1 });
  stalled.client.handleMessage = () => {};
  let dropped = 0;
  for (let count = 0; count < 1000; count++)
    dropped += (await site.broker.publish({ topic: "a", qos: 1 })).dropped ?? 0;
  assert.equal(dropped, 1000 - 400 - 1);
  await bystander.receive(1000);
});

it("a publisher gets PINGRESP while its message waits for a hook", async () => {
  const { promise, resolve } = Promise.withResolvers<void>();
  const [clock, called] = [new ManualClock(), Promise.withResolvers<void>()];
  const beforePublish = (): Promise<void> => {
    called.resolve();
    return promise;
  };
  await using site = await startEmbedded({ clock, hooks: { beforePublish } });
  using clients = new DisposableStack();
  const adopt = (each: RawClient): void => clients.defer(() => each.close());
  const target = { host: "127.0.0.1", port: site.broker.listeners[0]?.port ?? 0, adopt };
  const client = await RawClient.connected(target, 4, { keepAlive: 4 });
  // One write, so the broker has both packets when it calls the hook.
  client.send(Buffer.concat([packets.publish({ version: 4, topic: "a", qos: 1, packetId: 1 }), packets.raw("c0 00")]));
  await called.promise;
  // MQTT.js waits for half of its Keep Alive.
  clock.advance(2000);
  await client.next("pingresp");
  resolve();
  await client.next("puback");
});

it("a subscription sees the publisher of a message that is delivered over several turns", async () => {
  await using site = await startEmbedded({}, { durability: "local", data_dir: temporaryFolder("broadcast") });
  const [subscribers, seen, done] = [17_000, [] as unknown[], Promise.withResolvers<void>()];
  for (let count = 0; count < subscribers; count++) {
    await site.broker.subscribe("a", ({ client }) => seen.push(client?.id) === subscribers && done.resolve());
  }
  const { client } = await site.connect({ clientId: "c", clean: false, protocolVersion: 4 });
  await Promise.all([client.publishAsync("a", "", { qos: 1 }), done.promise]);
  assert.deepEqual([...new Set(seen)], ["c"]);
});

for (const bytes of [3, 20_000, 300_000]) {
  it(`a program can reuse a buffer of ${bytes} bytes as soon as publish has returned`, async () => {
    const payload = Buffer.alloc(bytes);
    const publish = (broker: Pick<typeof site.broker, "publish">, topic: string): void => {
      void broker.publish({ topic, payload: payload.fill(topic), qos: 1, retain: true });
      payload.fill("?");
    };
    // The hook's message waits until the hook has returned.
    await using site = await startEmbedded({
      hooks: { afterPublish: ({ message }, broker) => void (message.topic === "start" && publish(broker, "h")) },
    });
    const [live, late] = [await site.connect(), await site.connect()];
    const local: string[] = [];
    await site.broker.subscribe("+", (message) => void local.push(message.payload.toString()));
    await live.client.subscribeAsync(["p", "h"], { qos: 1 });
    publish(site.broker, "p");
    await late.client.publishAsync("start", "", { qos: 1 });
    const expected = ["h".repeat(bytes), "p".repeat(bytes)];
    const payloadsOf = async (reader: typeof live): Promise<string[]> =>
      (await reader.receive(2)).map((message) => message.payload.toString()).toSorted();
    assert.deepEqual(await payloadsOf(live), expected);
    await late.client.subscribeAsync("+", { qos: 1 });
    assert.deepEqual(await payloadsOf(late), expected);
    assert.deepEqual(local.toSorted(), ["", ...expected]);
  });
}
