import assert from "node:assert/strict";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { freePort, RawClient, startMosquitto, type Target, temporaryFolder } from "../../kit/mod.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const versions = ["mqttv31", "mqttv311", "mqttv50"] as const;

/** A bridge waits a little before it connects again. */
const patience = { within: 30_000 };

/** A mosquitto with a bridge to that port, by default settings but for the time until it tries again. */
async function startBridge(port: number, version: string, ownPort?: number): Promise<Target & AsyncDisposable> {
  const bridge = ["connection x", `address 127.0.0.1:${port}`, "topic # both 1", "restart_timeout 1"];
  const mosquitto = await startMosquitto([...bridge, `bridge_protocol_version ${version}`], ownPort);
  const clients = new Set<RawClient>();
  return {
    ...mosquitto,
    adopt: (client) => void clients.add(client),
    async [Symbol.asyncDispose]() {
      for (const client of clients) client.close();
      await mosquitto.stop();
    },
  };
}

/** Hears what bridges say of themselves. */
async function watchBridges(broker: Target): Promise<() => Promise<string>> {
  const watcher = await RawClient.connected(broker, 4);
  await watcher.subscribe("$SYS/broker/connection/+/state", { qos: 1 });
  return async () => String((await watcher.receive(patience)).payload);
}

/** What is published on one side arrives on the other, whether it is there before the bridge or comes later. */
async function expectPassage(from: Target, to: Target, topic: string): Promise<void> {
  const [writer, reader] = [await RawClient.connected(from, 4), await RawClient.connected(to, 4)];
  await reader.subscribe(`${topic}/#`, { qos: 1 });
  await writer.publishAcked(`${topic}/kept`, "kept", { retain: true });
  assert.equal(String((await reader.takePublication(`${topic}/kept`, patience)).payload), "kept");
  await writer.publishAcked(`${topic}/live`, "live", { qos: 2 });
  assert.equal(String((await reader.takePublication(`${topic}/live`, patience)).payload), "live");
}

for (const version of versions) {
  scenario(`a mosquitto bridge with default settings carries messages both ways (${version})`, async () => {
    await using broker = await startRunningBroker();
    const heard = await watchBridges(broker);
    {
      await using mosquitto = await startBridge(broker.port, version);
      assert.equal(await heard(), "1");
      await expectPassage(mosquitto, broker, "from");
      await expectPassage(broker, mosquitto, "to");
    }
    assert.equal(await heard(), "0");
    await using again = await startBridge(broker.port, version);
    assert.equal(await heard(), "1");
    await expectPassage(again, broker, "from-again");
  });
}

scenario("a mosquitto bridge comes back after a restart of the broker", async () => {
  // While nobody listens there, nobody else gets the port.
  const port = await freePort();
  const listeners = { mqtt: { addr: `127.0.0.1:${port}` } };
  const first = await startRunningBroker({ listeners });
  await using mosquitto = await startBridge(port, "mqttv311");
  await expectPassage(mosquitto, first, "before");
  await first[Symbol.asyncDispose]();
  await using second = await startRunningBroker({ listeners });
  const heard = await watchBridges(second);
  assert.equal(await heard(), "1");
  await expectPassage(mosquitto, second, "after");
  await expectPassage(second, mosquitto, "after-to");
});

scenario("a bridge whose access rules do not cover its state is admitted without it", async () => {
  const folder = temporaryFolder("rules");
  const file = join(folder, "acl");
  await writeFile(file, "topic readwrite #\n");
  await using broker = await startRunningBroker({ acl: { file, format: "mosquitto" } });
  const heard = await RawClient.connected(broker, 4);
  await heard.subscribe("from/#", { qos: 1 });
  await using mosquitto = await startBridge(broker.port, "mqttv311");
  await expectPassage(mosquitto, broker, "from");
  await rm(folder, { recursive: true, force: true });
});
