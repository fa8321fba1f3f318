import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { akasaMain } from "../../kit/akasa-main.ts";
import { run, temporaryFolder } from "../../kit/mod.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

const killer = `export function run(messages) {
  if (messages.some(({ payload }) => String(payload) === process.env.KILL_AT)) process.kill(process.pid, "SIGKILL");
  return messages;
}`;

/**
 * Queues the messages 1, 2 and 3, and kills the broker while its flow works on each payload of `kills` in turn. Returns
 * the payloads that the next start delivers, up to a further message 4.
 * @param last the payload that would kill that start, and a log line that the start must have
 */
async function deliveredAfter(kills: readonly string[], last: { killAt: string; logs: RegExp }): Promise<string[]> {
  const [folder, flows] = [temporaryFolder("poison"), temporaryFolder("poison-flows")];
  const config = join(folder, "akasa.yaml");
  const listeners = { mqtt: { addr: "127.0.0.1:0" } };
  const storage = { data_dir: join(folder, "data"), shards: 1 };
  writeFileSync(config, JSON.stringify({ listeners, ...storage, flows_dir: flows }));
  writeFileSync(join(flows, "killer.mjs"), killer);
  const flow = { from: ["in"], steps: [{ module: "./killer.mjs" }], to: { topic: "'out'" } };
  const start = (killAt: string) =>
    run(
      "env",
      ["AKASA_DURABILITY=local", `KILL_AT=${killAt}`, process.execPath, akasaMain, "start", "--config", config],
      {
        within: 60_000,
      },
    );
  const endpointOf = async (broker: ReturnType<typeof start>) => {
    const line = await broker.line(/^(?=.*listening).*127\.0\.0\.1:\d+/);
    return { host: "127.0.0.1", port: Number(/127\.0\.0\.1:(\d+)/.exec(line)?.[1]) };
  };
  const session = { clientId: "bystander", clean: false };

  writeFileSync(join(flows, "f.yaml"), JSON.stringify({ ...flow, paused: true }));
  const first = start("");
  try {
    await using device = await MqttJs.connected(await endpointOf(first), 4, session);
    await device.client.subscribeAsync("out", { qos: 1 });
    for (const payload of ["1", "2", "3"]) await device.client.publishAsync("in", payload, { qos: 1 });
  } finally {
    await first.stop();
  }

  writeFileSync(join(flows, "f.yaml"), JSON.stringify(flow));
  for (const payload of kills) assert.notEqual((await start(payload).finished).exitCode, 0);

  const broker = start(last.killAt);
  try {
    await broker.line(last.logs);
    await using bystander = await MqttJs.connected(await endpointOf(broker), 4, session);
    await bystander.client.publishAsync("in", "4", { qos: 1 });
    // A crash may repeat a message whose acknowledgement was not committed yet.
    const received = new Set<string>();
    while (!received.has("4")) for (const { text } of await bystander.receive(1)) received.add(text);
    return [...received];
  } finally {
    await broker.stop();
  }
}

scenario(
  "a message that takes the process down twice on its own becomes a dead letter, and its neighbors arrive",
  async () => {
    const logs = /moved messages to dead letters.*crashed the flow thread twice/;
    assert.deepEqual(await deliveredAfter(["2", "2", "2"], { killAt: "2", logs }), ["1", "3", "4"]);
  },
  { within: 120_000 },
);

scenario(
  "a message arrives although the broker was killed during its batch, and again during its retry",
  async () => {
    const logs = /flow was interrupted during a batch/;
    assert.deepEqual(await deliveredAfter(["2", "2"], { killAt: "", logs }), ["1", "2", "3", "4"]);
  },
  { within: 120_000 },
);
