// Compares three ONNX models as a rule, as a flow step and in a JavaScript flow module.
import { type ChildProcess, spawn } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connectAsync, type MqttClient } from "mqtt";

import { freePort, stopChild, untilReady } from "../harness/broker-process.ts";
import { Bystander, latencyLine } from "../bystander/bystander.ts";

const usage = `node bench/processing/models.ts [--messages 50000] [--rate N] [--copies N] [--only REGEX] [--main FILE]

  Sends samples from 20 publishers through each model and setup, as fast as the results arrive. Prints the broker's CPU
  time per message, and the ping latency of a client that does not use the model. Linux only.
  --rate limits the messages per second after the warm-up. --copies adds idle rules until that many models are loaded,
  each from its own file. --main selects the program of another version.
`;

const { values: options } = parseArgs({
  options: {
    help: { type: "boolean" },
    messages: { type: "string", default: "50000" },
    rate: { type: "string", default: "Infinity" },
    copies: { type: "string", default: "1" },
    main: { type: "string", default: join(import.meta.dirname, "../../bin/akasa.js") },
    only: { type: "string", default: "" },
  },
});
const root = join(import.meta.dirname, "../..");
const fixtures = join(root, "test/fixtures/models");
const firstLine = (file: string): Record<string, unknown> =>
  JSON.parse(readFileSync(file, "utf8").split("\n")[0] ?? "") as Record<string, unknown>;
const inFlightMax = 2000;
const pacedSeconds = 8;

const models = [
  {
    name: "digits",
    file: join(root, "examples/onnx/digits.onnx"),
    samples: firstLine(join(root, "examples/onnx/pictures.ndjson"))["pixels"],
  },
  ...["keras-convolution", "keras-lstm"].map((name) => ({
    name,
    file: join(fixtures, `${name}.onnx`),
    samples: [firstLine(join(fixtures, `${name}.ndjson`))["input"]].flat(2),
  })),
];

/** Each setup with a model replaces the samples with the most likely class. */
function setupsOf(model: string): Record<string, { readonly rule?: object; readonly steps?: readonly object[] }> {
  const [input, select] = ["payload.samples", { class: "argmax(output)" }];
  const module = { module: join(import.meta.dirname, "model-module.ts"), options: { model } };
  return {
    "no model": {},
    "model rule": { rule: { filter: "in/+", model, input, select } },
    "model step": { steps: [{ model, input }, { select }] },
    "flow module": { steps: [{ ...module, batched: false }] },
    "flow module, batched": { steps: [{ ...module, batched: true }] },
  };
}

/** Publishes one round of messages, waits for all results, and returns their number. */
async function load(
  subscriber: MqttClient,
  publishers: readonly MqttClient[],
  payload: string,
  rate = Infinity,
): Promise<number> {
  const total = Math.min(Number(options.messages), rate * pacedSeconds);
  const counts = { sent: 0, received: 0 };
  subscriber.removeAllListeners("message").on("message", () => counts.received++);
  const begin = performance.now();
  const elapsed = (): number => (performance.now() - begin) / 1000;
  while (counts.received < total) {
    if (elapsed() > 300) throw new Error(`${counts.sent - counts.received} results are missing`);
    const due = Math.min(total, counts.received + inFlightMax, rate * elapsed());
    for (; counts.sent < due; counts.sent++) {
      const index = counts.sent % publishers.length;
      publishers[index]?.publish(`in/${index}`, payload);
    }
    await pause(1);
  }
  return counts.received;
}

/** The CPU time of all threads of a process, in microseconds. Linux counts it in hundredths of a second. */
function cpuTimeOf({ pid }: ChildProcess): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  return (Number(fields[11]) + Number(fields[12])) * 10_000;
}

async function measure(
  name: string,
  broker: ChildProcess,
  port: number,
  { results, payload }: Record<"results" | "payload", string>,
): Promise<void> {
  const connect = (): Promise<MqttClient> => connectAsync(`mqtt://127.0.0.1:${port}`, { reconnectPeriod: 0 });
  const [subscriber, ...publishers] = await Promise.all([connect(), ...Array.from({ length: 20 }, connect)]);
  await subscriber.subscribeAsync(results);
  const bystander = new Bystander(port);
  // The first round loads the model, and warms up the compilers.
  await load(subscriber, publishers, payload);
  await bystander.latencies();
  const before = cpuTimeOf(broker);
  const count = await load(subscriber, publishers, payload, Number(options.rate));
  const microseconds = ((cpuTimeOf(broker) - before) / count).toFixed(1);
  const megabytes = Math.round(
    Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${broker.pid}/status`, "utf8"))?.[1]) / 1024,
  );
  process.stdout.write(
    latencyLine(`${name}: ${microseconds} µs, ${megabytes} MB`.padEnd(60), await bystander.latencies()),
  );
  await Promise.all([bystander.stop(), ...[subscriber, ...publishers].map((client) => client.endAsync())]);
}

if (options.help === true) process.stdout.write(usage);
for (const { name: model, file, samples } of options.help === true ? [] : models) {
  for (const [setup, { rule, steps }] of Object.entries(setupsOf(file))) {
    const name = `${model}, ${setup}`;
    if (!new RegExp(options.only).test(name)) continue;
    const [cwd, port] = [mkdtempSync(join(tmpdir(), "akasa-bench-")), await freePort()];
    const write = (path: string, values: object): void => writeFileSync(join(cwd, path), JSON.stringify(values));
    const hooks = rule === undefined ? [] : [{ module: "akasa:rule", options: rule }];
    while (rule !== undefined && hooks.length < Number(options.copies)) {
      const copy = join(cwd, `${hooks.length}.onnx`);
      copyFileSync(models[hooks.length % models.length]?.file ?? "", copy);
      hooks.push({ module: "akasa:rule", options: { ...rule, filter: "idle", model: copy } });
    }
    write("akasa.yaml", { listeners: { mqtt: { addr: `127.0.0.1:${port}` } }, hooks, flows_dir: "flows" });
    mkdirSync(join(cwd, "flows"));
    const batch = { messages: 256, milliseconds: 5 };
    if (steps !== undefined) write("flows/model.yaml", { from: ["in/+"], steps, batch, to: { topic: "'out'" } });
    const args = [options.main, "start", "--config", "akasa.yaml"];
    const broker = spawn(process.execPath, args, { cwd, stdio: ["ignore", "ignore", "inherit"] });
    try {
      await untilReady(broker, port, name);
      await measure(name, broker, port, { results: steps ? "out" : "in/+", payload: JSON.stringify({ samples }) });
    } finally {
      await stopChild(broker);
      rmSync(cwd, { recursive: true });
    }
  }
}
