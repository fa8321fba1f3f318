// The shutdown timeout holds whatever is blocked, and costs no acknowledged message.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connectAsync } from "mqtt";
import { exportLines } from "../../../src/storage/archive/mod.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { collect } from "../../kit/collect.ts";
import { run, temporaryFolder } from "../../kit/mod.ts";
import { heldTimersOption } from "../../kit/preload.ts";
import { scenario } from "../kit/scenario.ts";

/** Returns the path of a new module. */
function moduleOf(source: string): string {
  const file = join(temporaryFolder("blocked"), "blocked.mjs");
  writeFileSync(file, source);
  return JSON.stringify(file);
}

/** Starts a broker that keeps acknowledged messages in memory. */
function startBuffering(folder: string, yaml: string, ...options: readonly string[]): ReturnType<typeof run> {
  const config = join(temporaryFolder("config"), "akasa.yaml");
  const store = `data_dir: ${folder}\nflush_interval_seconds: 3600\n`;
  writeFileSync(config, `listeners: { mqtt: { addr: "127.0.0.1:0" } }\n${store}${yaml}`);
  return run("env", ["AKASA_DURABILITY=interval", process.execPath, ...options, akasaMain, "start", "-c", config]);
}

/** Publishes a retained message before or during the shutdown, and checks that it is stored. Returns the output. */
async function stopWithMessage(yaml: string, timeoutSeconds: number, moment: "before" | "during"): Promise<string> {
  const folder = temporaryFolder("deadline");
  const settings = `shutdown_timeout_seconds: ${timeoutSeconds}\n${yaml}`;
  // The deadline, a second after the timeout, must not expire before the shutdown has reached its blocked step.
  await using broker = startBuffering(folder, settings, heldTimersOption((timeoutSeconds + 1) * 1000));
  const address = /127\.0\.0\.1:\d+/.exec(await broker.line(/listening/))?.[0];
  const client = await connectAsync(`mqtt://${address}`, { reconnectPeriod: 0 });
  client.on("error", () => {});
  if (moment === "during") {
    broker.signal("SIGTERM");
    await broker.line(/plugin is blocked/);
  }
  await client.publishAsync("kept", "acknowledged", { qos: 1, retain: true });
  broker.signal(moment === "before" ? "SIGTERM" : "SIGUSR2");
  const { output, errors } = await broker.finished;
  await client.endAsync(true);
  assert.match((await collect(exportLines(folder))).join(), /"topic":"kept"/);
  return output + errors;
}

scenario("a shutdown that a plugin blocks times out, and first writes the buffered messages", async () => {
  const stop = '() => new Promise(() => console.log("plugin is blocked"))';
  const plugin = moduleOf(`export const plugin = { name: "blocked", start() {}, stop: ${stop} };`);
  assert.match(await stopWithMessage(`plugins: [${plugin}]\n`, 100, "during"), /timed out/);
});

scenario("a shutdown while a plugin is starting writes the buffered messages", async () => {
  const plugin = moduleOf(`export const plugin = { name: "slow", async start({ broker }) {
    await broker.publish({ topic: "kept", payload: "acknowledged", qos: 1, retain: true });
    await new Promise(() => console.log("plugin is blocked"));
  } };`);
  const folder = temporaryFolder("deadline");
  await using broker = startBuffering(folder, `plugins: [${plugin}]\n`);
  await broker.line(/plugin is blocked/);
  broker.signal("SIGTERM");
  await broker.finished;
  assert.match((await collect(exportLines(folder))).join(), /"topic":"kept"/);
});

scenario("a shutdown ends although a module blocks the event loop", async () => {
  // Opening a pipe without a writer never returns.
  const pipe = join(temporaryFolder("pipe"), "pipe");
  execFileSync("mkfifo", [pipe]);
  const block = `fs.writeSync(1, "module is blocked\\n"); fs.readFileSync(${JSON.stringify(pipe)})`;
  const hooks = moduleOf(`import fs from "node:fs"; export default { stop() { ${block} } };`);
  assert.match(await stopWithMessage(`hooks: [${hooks}]\n`, 3, "before"), /is blocked/);
});
