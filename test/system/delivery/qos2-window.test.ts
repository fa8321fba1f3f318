// mosquitto acknowledges and discards what it receives while 20 QoS 2 messages are unfinished.
import assert from "node:assert/strict";
import { type ConfigOverrides, freePort, packets, RawClient, type Target } from "../../kit/mod.ts";
import { durable, mosquitto, numbers, take, until } from "../flows/bridge-site.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { persistent } from "../kit/persistent.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

/** Publishes each number N below `count` to `order/N`, and waits for their acknowledgements. */
async function publish(broker: Target, count: number, qosOf: (index: number) => 1 | 2, retain = false): Promise<void> {
  await using publisher = await MqttJs.connected(broker, 5);
  for (let first = 0; first < count; first += 1000) {
    const batch = numbers(Math.min(1000, count - first)).map((_, index) => first + index);
    await Promise.all(
      batch.map((index) =>
        publisher.client.publishAsync(`order/${index}`, String(index), { qos: qosOf(index), retain }),
      ),
    );
  }
}

/** Returns the size of the window in which a client that acknowledges nothing receives its messages. */
async function windowOf(client: RawClient, expected: number): Promise<number> {
  for (let count = 0; count < expected; count++) await client.next("publish");
  await client.ping();
  return expected + client.drain().length;
}

for (const [name, version, settings, qos, expected] of [
  ["a 3.1 client at QoS 2", 3, {}, 2, 20],
  ["a 3.1.1 client at QoS 2", 4, {}, 2, 20],
  ["a 3.1.1 client at QoS 1", 4, {}, 1, 128],
  ["a 5.0 client at QoS 2", 5, {}, 2, 128],
  ["QoS 2 with max_inflight_client", 4, { max_inflight_client: 128 }, 2, 128],
  ["QoS 2 with max_inflight_client_qos2", 4, { max_inflight_client: 100, max_inflight_client_qos2: 5 }, 2, 5],
] satisfies [string, 3 | 4 | 5, ConfigOverrides, 1 | 2, number][]) {
  scenario(`the window for ${name} is ${expected} messages`, async () => {
    await using broker = await startRunningBroker(settings);
    const client = await RawClient.connected(broker, version);
    await client.subscribe("order/#", { qos });
    await publish(broker, 200, () => 2);
    assert.equal(await windowOf(client, expected), expected);
  });
}

scenario("retained messages and shared groups stay within the QoS 2 window", async () => {
  await using broker = await startRunningBroker();
  const [member, late] = [await RawClient.connected(broker, 4), await RawClient.connected(broker, 4)];
  await member.subscribe("$share/g/order/#", { qos: 2 });
  await publish(broker, 200, () => 2, true);
  await late.subscribe("order/#", { qos: 2 });
  assert.deepEqual([await windowOf(member, 20), await windowOf(late, 20)], [20, 20]);
});

scenario("a message counts towards the QoS 2 window until its PUBCOMP", async () => {
  await using broker = await startRunningBroker({ max_inflight_client_qos2: 1 });
  const client = await RawClient.connected(broker, 4);
  await client.subscribe("order/#", { qos: 2 });
  await publish(broker, 2, () => 2);
  const { packetId } = await client.next("publish");
  client.send(packets.pubrec(packetId));
  await client.next("pubrel");
  await client.expectNothing();
  client.send(packets.pubcomp(packetId));
  assert.equal((await client.next("publish")).topic, "order/1");
});

scenario("messages that were sent in a larger window are resent 20 at a time after a restart", async () => {
  const settings = durable();
  {
    await using before = await startRunningBroker({ ...settings, max_inflight_client: 128 });
    const client = await RawClient.connected(before, 4, persistent(4, "edge"));
    await client.subscribe("order/#", { qos: 2 });
    await publish(before, 200, () => 2);
    assert.equal(await windowOf(client, 128), 128);
  }
  await using broker = await startRunningBroker(settings);
  assert.equal(await windowOf(await RawClient.connected(broker, 4, persistent(4, "edge")), 20), 20);
  const client = await RawClient.connected(broker, 4, persistent(4, "edge"));
  for (const number of numbers(200)) assert.equal((await client.receive()).topic, `order/${number}`);
});

for (const [version, count, kind] of [
  ["mqttv311", 200, "QoS 2"],
  ["mqttv311", 2000, "QoS 2"],
  ["mqttv50", 200, "QoS 2"],
  ["mqttv31", 200, "QoS 1 and 2"],
] as const) {
  scenario(
    `a mosquitto bridge receives a backlog of ${count} ${kind} messages in order (${version})`,
    async () => {
      // Each QoS 1 message follows a full window.
      const qosOf = (index: number): 1 | 2 => (kind !== "QoS 2" && index % 21 === 20 ? 1 : 2);
      const settings = durable();
      {
        await using before = await startRunningBroker(settings);
        const session = await RawClient.connected(before, 4, persistent(4, "edge"));
        await session.subscribe("order/#", { qos: 2 });
        await session.disconnect();
        await publish(before, count, qosOf);
      }
      const port = await freePort();
      const bridge = ["connection hq", `address 127.0.0.1:${port}`, "remote_clientid edge", "topic order/# in 2"];
      const options = [`bridge_protocol_version ${version}`, "restart_timeout 1"];
      await using edge = await mosquitto([...bridge, ...options]);
      await using reader = await MqttJs.connected(edge, 4);
      await reader.client.subscribeAsync("order/#", { qos: 0 });
      await using broker = await startRunningBroker({
        ...settings,
        listeners: { mqtt: { addr: `127.0.0.1:${port}` } },
      });
      await until("the bridge is connected", async () =>
        (await broker.logged()).some(({ fields }) => fields["clientId"] === "edge"),
      );
      const received = (await take(reader, count)).map((line) => line.split(" ")[1] ?? "");
      // mosquitto forwards QoS 1 at PUBLISH and QoS 2 at PUBREL, so only the order within each QoS is defined.
      const ofQos = (all: string[]): string[][] =>
        [1, 2].map((qos) => all.filter((number) => qosOf(Number(number)) === qos));
      assert.deepEqual(ofQos(received), ofQos(numbers(count)));
    },
    { within: 180_000 },
  );
}
