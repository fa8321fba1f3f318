import assert from "node:assert/strict";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { temporaryFolder } from "../../kit/mod.ts";
import { akasa } from "../kit/akasa-process.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { type Connect, Qos2States } from "../kit/qos2-states.ts";
import { scenario } from "../kit/scenario.ts";

// The variable would override the durability in the file.
delete process.env["AKASA_DURABILITY"];

for (const shards of [1, 2]) {
  scenario(
    `5,000 retained QoS 2 messages pass a queue of 100 exactly once through kill -9 and SIGTERM (shards: ${shards})`,
    async () => {
      await using cleanup = new AsyncDisposableStack();
      const folder = temporaryFolder("retained-qos2");
      cleanup.defer(() => rm(folder, { recursive: true, force: true }));
      const file = join(folder, "akasa.yaml");
      const listeners = { mqtt: { addr: "127.0.0.1:0", limits: { max_queued_messages: 100 } } };
      await writeFile(file, JSON.stringify({ listeners, shards, durability: "local", data_dir: join(folder, "data") }));
      let broker = akasa("start", "--config", file);
      cleanup.defer(() => broker.stop());
      const restart = async (signal: NodeJS.Signals): Promise<void> => {
        broker.signal(signal);
        await broker.finished;
        broker = akasa("start", "--config", file);
      };
      const connect: Connect = async (options) => {
        const listening = await broker.line(/^(?=.*listening)(?=.*mqtt).*127\.0\.0\.1:\d+/);
        const port = Number(/127\.0\.0\.1:(\d+)/.exec(listening)?.[1]);
        return MqttJs.connected({ host: "127.0.0.1", port }, 5, options);
      };
      const states = new Qos2States(5000);
      await states.retainAll(connect);
      await states.read(connect, 0, () => restart("SIGKILL"));
      for (const signal of ["SIGKILL", "SIGTERM", "SIGKILL"] as const) {
        await states.changeSome(connect);
        await states.read(connect, 300, async () => {
          await using bystander = await connect({});
          await bystander.client.subscribeAsync("other", { qos: 1 });
          await bystander.client.publishAsync("other", "served", { qos: 1 });
          assert.equal((await bystander.next()).text, "served");
          await states.changeSome(connect);
          await restart(signal);
        });
        await states.read(connect, 100);
      }
      await states.assertRest(connect);
    },
    { within: 180_000 },
  );
}
