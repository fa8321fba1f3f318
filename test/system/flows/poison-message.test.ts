import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { akasaMain } from "../../kit/akasa-main.ts";
import { run, temporaryFolder } from "../../kit/mod.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

const killer = `export function run(messages) {
  if (messages.some(({ payload }) => String(payload) === "poison")) process.kill(process.pid, "SIGKILL");
  return messages;
}`;

scenario(
  "a message that takes the process down twice becomes a dead letter at the next start, and its neighbors arrive",
  async () => {
    const [folder, flows] = [temporaryFolder("poison"), temporaryFolder("poison-flows")];
    const config = join(folder, "akasa.yaml");
    const listeners = { mqtt: { addr: "127.0.0.1:0" } };
    const storage = { data_dir: join(folder, "data"), shards: 1 };
    writeFileSync(config, JSON.stringify({ listeners, ...storage, flows_dir: flows }));
    writeFileSync(join(flows, "killer.mjs"), killer);
    const flow = { from: ["in"], steps: [{ module: "./killer.mjs" }], to: { topic: "'out'" } };
    const start = () =>
      run("env", ["AKASA_DURABILITY=local", process.execPath, akasaMain, "start", "--config", config], {
        within: 60_000,
      });
    const endpointOf = async (broker: ReturnType<typeof start>) => {
      const line = await broker.line(/^(?=.*listening).*127\.0\.0\.1:\d+/);
      return { host: "127.0.0.1", port: Number(/127\.0\.0\.1:(\d+)/.exec(line)?.[1]) };
    };
    const session = { clientId: "bystander", clean: false };

    writeFileSync(join(flows, "f.yaml"), JSON.stringify({ ...flow, paused: true }));
    const first = start();
    try {
      await using device = await MqttJs.connected(await endpointOf(first), 4, session);
      await device.client.subscribeAsync("out", { qos: 1 });
      for (const payload of ["1", "poison", "3"]) await device.client.publishAsync("in", payload, { qos: 1 });
    } finally {
      await first.stop();
    }

    writeFileSync(join(flows, "f.yaml"), JSON.stringify(flow));
    for (let crashes = 0; crashes < 2; crashes++) assert.notEqual((await start().finished).exitCode, 0);

    const last = start();
    try {
      await last.line(/moved messages to dead letters.*crashed the flow thread twice/);
      await using bystander = await MqttJs.connected(await endpointOf(last), 4, session);
      await bystander.client.publishAsync("in", "4", { qos: 1 });
      // A crash may repeat a message whose acknowledgement was not committed yet.
      const received = new Set<string>();
      while (!received.has("4")) for (const { text } of await bystander.receive(1)) received.add(text);
      assert.deepEqual([...received], ["1", "3", "4"]);
    } finally {
      await last.stop();
    }
  },
  { within: 120_000 },
);
