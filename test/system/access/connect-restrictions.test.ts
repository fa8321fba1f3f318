/** Restrictions on CONNECT that Debian's mosquitto 2.0.11 lacks, so that the differential test cannot cover them. */
import assert from "node:assert/strict";

import { type ConnectOptions, prop, property, RawClient, type Target, type Version } from "../../kit/mod.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

async function codeFor(broker: Target, version: Version, options: ConnectOptions = {}): Promise<number> {
  return (await (await RawClient.open(broker, version)).connect(options)).reasonCode;
}

scenario("a listener refuses protocol versions that it does not list", async () => {
  await using broker = await startRunningBroker({
    listeners: { mqtt: { addr: "127.0.0.1:0", protocol_versions: [4] } },
  });
  assert.deepEqual([await codeFor(broker, 3), await codeFor(broker, 4), await codeFor(broker, 5)], [1, 0, 0x84]);
});

scenario(
  "strict_keep_alive refuses 3.1.1 clients with a longer or no Keep Alive, and overrides it in 5.0",
  async () => {
    await using broker = await startRunningBroker({ max_keep_alive: 60, strict_keep_alive: true });
    const codes = await Promise.all([60, 61, 0].map((keepAlive) => codeFor(broker, 4, { keepAlive })));
    assert.deepEqual(codes, [0, 2, 2]);
    const connack = await (await RawClient.open(broker, 5)).connect({ keepAlive: 61 });
    assert.equal(property(connack, prop.serverKeepAlive), 60);
  },
);

scenario("without strict_inflight_server, QoS 2 messages still count against the Receive Maximum", async () => {
  await using broker = await startRunningBroker({ max_inflight_server: 2, strict_inflight_server: false });
  const client = await RawClient.connected(broker, 5);
  for (const topic of ["a", "b"]) client.publish(topic, "m", { qos: 2 });
  await client.publishAcked("c", "m");
  client.publish("d", "m", { qos: 2 });
  assert.equal((await client.take("disconnect")).reasonCode, 0x93);
});
