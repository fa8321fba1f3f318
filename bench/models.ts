// Compares one ONNX model in a sandboxed rule and in a JavaScript flow step, and measures a bystander's latency.
import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connectAsync, type MqttClient } from "mqtt";

import { freePort, stopChild, untilReady } from "./broker-process.ts";
import { Bystander, latencyLine } from "./bystander/bystander.ts";

const usage = `node bench/models.ts [--seconds 4] [--rate 2000]

  Sends pictures from 20 publishers through each setup: first at a fixed rate, and then as fast as the results arrive.
  Prints the results per second, and the ping latency of a client that does not use the model.
  Needs "cargo build --release" in examples/wasm-model, and "npm install" in examples/onnx.
`;

const { values: options } = parseArgs({
  options: {
    help: { type: "boolean" },
    seconds: { type: "string", default: "4" },
    rate: { type: "string", default: "2000" },
  },
});
const root = join(import.meta.dirname, "..");
const onnx = join(root, "examples/onnx");
const wasm = join(root, "examples/wasm-model/target/wasm32-unknown-unknown/release/classifier.wasm");
const [picture = ""] = readFileSync(join(onnx, "pictures.ndjson"), "utf8").split("\n");
const rule = { filter: "meters/+/picture", wasm, data: join(onnx, "digits.onnx") };
const inFlightMax = 1000;

const setups = [
  { name: "no model", results: "meters/#", settings: {} },
  { name: "rule", results: "meters/#", settings: { hooks: [{ module: "akasa:rule", options: rule }] } },
  {
    name: "rule in a thread",
    results: "meters/#",
    settings: { hooks: [{ module: "akasa:rule", options: { ...rule, thread: true } }] },
  },
  { name: "JavaScript step", results: "readings/#", settings: { flows_dir: join(onnx, "flows") } },
];

/** Publishes for some seconds, waits for all results, and returns the results per second. */
async function load(
  subscriber: MqttClient,
  publishers: readonly MqttClient[],
  seconds: number,
  rate: number,
): Promise<number> {
  const counts = { sent: 0, received: 0 };
  subscriber.removeAllListeners("message").on("message", () => counts.received++);
  const begin = performance.now();
  const elapsed = (): number => (performance.now() - begin) / 1000;
  while (elapsed() < seconds || counts.received < counts.sent) {
    if (elapsed() > seconds + 60) throw new Error(`${counts.sent - counts.received} results are missing`);
    const due = elapsed() < seconds ? Math.min(elapsed() * rate, counts.received + inFlightMax) : 0;
    for (; counts.sent < due; counts.sent++) {
      const index = counts.sent % publishers.length;
      publishers[index]?.publish(`meters/${index}/picture`, picture);
    }
    await pause(1);
  }
  return counts.received / elapsed();
}

async function measure({ name, results }: (typeof setups)[number], port: number): Promise<void> {
  const connect = (): Promise<MqttClient> => connectAsync(`mqtt://127.0.0.1:${port}`, { reconnectPeriod: 0 });
  const [subscriber, ...publishers] = await Promise.all([connect(), ...Array.from({ length: 20 }, connect)]);
  await subscriber.subscribeAsync(results);
  const bystander = new Bystander(port);
  const seconds = Number(options.seconds);
  // The first round loads the model, and the second round warms up the compilers.
  for (const rate of [100, Infinity]) await load(subscriber, publishers, seconds / 4, rate);
  for (const rate of [Number(options.rate), Infinity]) {
    await bystander.latencies();
    const reached = await load(subscriber, publishers, seconds, rate);
    process.stdout.write(latencyLine(`${name}, ${Math.round(reached)}/s`, await bystander.latencies()));
  }
  await Promise.all([bystander.stop(), ...[subscriber, ...publishers].map((client) => client.endAsync())]);
}

if (options.help === true || !existsSync(wasm) || !existsSync(join(onnx, "node_modules"))) {
  process.stdout.write(usage);
  process.exitCode = options.help === true ? 0 : 1;
} else {
  for (const setup of setups) {
    const [cwd, port] = [mkdtempSync(join(tmpdir(), "akasa-bench-")), await freePort()];
    writeFileSync(
      join(cwd, "akasa.yaml"),
      JSON.stringify({ listeners: { mqtt: { addr: `127.0.0.1:${port}` } }, ...setup.settings }),
    );
    const words = [join(root, "src/admin/cli/main.ts"), "start", "--config", "akasa.yaml"];
    const broker = spawn(process.execPath, words, { cwd, stdio: ["ignore", "ignore", "inherit"] });
    try {
      await untilReady(broker, port, setup.name);
      await measure(setup, port);
    } finally {
      await stopChild(broker);
      rmSync(cwd, { recursive: true });
    }
  }
}
