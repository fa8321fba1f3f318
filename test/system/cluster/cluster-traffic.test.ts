import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server } from "node:net";
import { after, before, test } from "node:test";
import { silentLogger, systemClock } from "../../../src/foundation/base/mod.ts";
import { type FromReplica, Relay } from "../../../src/server/cluster/mod.ts";
import { createConfig } from "../../../src/foundation/config/mod.ts";
import { PortCarrier } from "../../../src/mqtt/mesh/mod.ts";
import { type Broker, startShard } from "../../../src/server/shard/mod.ts";
import { packValues } from "../../../src/storage/store/mod.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";

// Node 0 runs shard 0, and node 1 runs shards 1 to 4. All bytes from node 0 to node 1 pass a counting proxy.
const host = "127.0.0.1";
const shards = [0, 1, 2, 3, 4];
const relays: Relay[] = [];
const carriers = shards.map((shard) => new PortCarrier(shard));
let brokers: Broker[] = [];
let proxy: Server | null = null;
let linkBytes = 0;

before(async () => {
  const common = {
    host,
    port: 0,
    tls: null,
    slots: 32,
    waitingBytesMax: 1e8,
    clock: systemClock,
    logger: silentLogger,
  };
  for (const index of [0, 1])
    relays.push(await Relay.listen({ ...common, index, run: `${index}`, onRefused: () => {} }));
  const [sender, receiver] = relays as [Relay, Relay];
  proxy = createServer((socket) => {
    const onward = connect(receiver.port, host);
    socket.on("data", ({ length }) => void (linkBytes += length));
    for (const [end, other] of [
      [socket, onward],
      [onward, socket],
    ] as const) {
      end
        .setNoDelay(true)
        .on("error", () => {})
        .on("close", () => other.destroy())
        .pipe(other);
    }
  }).listen(0, host);
  await once(proxy, "listening");
  for (const carrier of carriers) {
    (carrier.shard === 0 ? sender : receiver).add(carrier.shard, {
      connect: (uplink) => void (carrier.uplink = uplink),
      join: (shard, end) => carrier.join(shard, end),
      leave: (shard) => carrier.leave(shard),
    });
  }
  receiver.setPeers([{ index: 0, run: "0", host, port: sender.port }]);
  sender.setPeers([{ index: 1, run: "1", host, port: (proxy.address() as AddressInfo).port }]);
  await Promise.all([sender.met(new Set([1])), receiver.met(new Set([0]))]);
  const listeners = { mqtt: { addr: `${host}:0` } };
  const config = createConfig({ listeners, auth: { enable: false }, durability: "memory", shards: shards.length });
  brokers = await Promise.all(carriers.map((carrier) => startShard(config, { carrier })));
});

after(async () => {
  await Promise.all(brokers.map((broker) => broker.stop()));
  await Promise.all(relays.map((relay) => relay.close()));
  for (const carrier of carriers) carrier.close();
  proxy?.close();
});

function clientOf(shard: number): Promise<MqttJs> {
  return MqttJs.connected({ host, port: brokers[shard]?.listeners[0]?.port ?? 0 }, 5);
}

const payloads = Array.from({ length: 50 }, (_, index) => `${index}`.padEnd(20_000, "."));
const payloadBytes = payloads.join("").length;

function assertSentOnce(bytes: number): void {
  assert.ok(bytes >= payloadBytes && bytes < 1.5 * payloadBytes, `${bytes} bytes for ${payloadBytes} bytes of payload`);
}

for (const [kind, options] of [
  ["a QoS 0", { qos: 0 }],
  ["a QoS 1", { qos: 1 }],
  ["a retained", { qos: 1, retain: true }],
] as const) {
  test(`${kind} message crosses the network once for the four shards of another node`, async () => {
    await using clients = new AsyncDisposableStack();
    const [publisher, ...subscribers] = (await Promise.all(shards.map(clientOf))).map((each) => clients.use(each));
    for (const { client } of subscribers) await client.subscribeAsync(kind, { qos: 1 });
    const start = linkBytes;
    await Promise.all(payloads.map((payload) => (publisher as MqttJs).client.publishAsync(kind, payload, options)));
    for (const subscriber of subscribers) {
      assert.deepEqual(
        (await subscriber.receive(payloads.length)).map(({ text }) => text),
        payloads,
      );
    }
    assertSentOnce(linkBytes - start);
  });
}

test("messages for one shard and messages for several shards of a node stay in order", async () => {
  await using publisher = await clientOf(0);
  await using wide = await clientOf(1);
  await using narrow = await clientOf(2);
  await wide.client.subscribeAsync("mixed/#");
  await narrow.client.subscribeAsync("mixed/0");
  const sent = Array.from({ length: 300 }, (_, index) => ({
    topic: `mixed/${index % 7 < 3 ? 0 : 1}`,
    text: `${index}`,
  }));
  for (const { topic, text } of sent) publisher.client.publish(topic, text);
  for (const [subscriber, expected] of [
    [wide, sent],
    [narrow, sent.filter(({ topic }) => topic === "mixed/0")],
  ] as const) {
    const received = await subscriber.receive(expected.length);
    assert.deepEqual(
      received.map(({ topic, text }) => ({ topic, text })),
      expected,
    );
  }
});

test("a stored message crosses the network once for the four shards of a stateless node", async () => {
  const [sender, receiver] = relays as [Relay, Relay];
  const responseTo = (visit: number): FromReplica => {
    // Each shard reads a different page.
    const values = packValues(payloads.slice(4 - visit).map((payload) => Buffer.from(payload)));
    const message = { kind: "forwardedMessages", page: { values, shardIndexes: [visit], numbers: [] } } as const;
    return { kind: "answer", visit, message, heads: [] };
  };
  const responses = [1, 2, 3, 4].map(responseTo);
  const received: FromReplica[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  receiver.onFromReplica = (response) => void (received.push(response) === responses.length && resolve());
  const start = linkBytes;
  for (const response of responses) sender.fromReplica({ index: 1, run: "1" }, response);
  await promise;
  assert.deepEqual(received, responses);
  assertSentOnce(linkBytes - start);
});
