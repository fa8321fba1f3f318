// Compares three tasks as a Rust module, inline and in a thread, and as a JavaScript hook.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connectAsync } from "mqtt";

import { freePort, stopChild, untilReady } from "../harness/broker-process.ts";
import { Bystander, latencyLine } from "../bystander/bystander.ts";
import { hostShare } from "./module-tasks/host-share.ts";
import { payloads } from "./module-tasks/payloads.ts";

const usage = `node bench/processing/modules.ts [--rounds 9] [--publishers 4] [--window 250] [--seconds 4] [--main FILE]

  Prints the CPU time of all the broker's threads per QoS 1 message, at saturation, as the median of the rounds. Each
  publisher sends --window messages at a time. Then prints a bystander's latency during --seconds of about 5,000 spectra
  per second. --main selects the program of another version.
  Needs Linux, and "cargo build --release --target wasm32-unknown-unknown" in bench/processing/module-tasks.
`;

const { values: options } = parseArgs({
  options: {
    help: { type: "boolean" },
    rounds: { type: "string", default: "9" },
    publishers: { type: "string", default: "4" },
    window: { type: "string", default: "250" },
    seconds: { type: "string", default: "4" },
    main: { type: "string", default: join(import.meta.dirname, "../../src/admin/cli/main.ts") },
  },
});
const wasm = join(import.meta.dirname, "module-tasks/target/wasm32-unknown-unknown/release/tasks.wasm");
const messagesPerRound = 10_000;
const warmUpRounds = 2;

const setups = {
  "no rule": [],
  hook: [{ module: join(import.meta.dirname, "module-tasks/hook.ts") }],
  module: [{ module: "akasa:rule", options: { wasm } }],
  thread: [{ module: "akasa:rule", options: { wasm, thread: true } }],
};

interface Broker {
  readonly name: string;
  readonly pid: number;
  readonly port: number;
  readonly publishers: readonly Socket[];
}

/** An MQTT 3.1.1 packet with a body of less than 16 KiB. */
function packet(first: number, ...parts: readonly Buffer[]): Buffer {
  const body = Buffer.concat(parts);
  const length = body.length < 128 ? [body.length] : [(body.length & 127) | 128, body.length >> 7];
  return Buffer.concat([Buffer.of(first, ...length), body]);
}

function publishes(task: string, first: number, count: number): Buffer {
  const topic = Buffer.from(`plant/${task}`);
  const one = (id: number): Buffer =>
    packet(
      0x32,
      Buffer.of(0, topic.length),
      topic,
      Buffer.of(id >> 8, id & 255),
      payloads[task]?.(first + id) as Buffer,
    );
  return Buffer.concat(Array.from({ length: count }, (_, index) => one(index + 1)));
}

async function exchange(socket: Socket, request: Buffer, responseBytes: number): Promise<void> {
  socket.write(request);
  for (let left = responseBytes; left > 0;) left -= ((await once(socket, "data")) as [Buffer])[0].length;
}

async function start(name: string, hooks: readonly object[], stack: AsyncDisposableStack): Promise<Broker> {
  const [cwd, port] = [mkdtempSync(join(tmpdir(), "akasa-bench-")), await freePort()];
  stack.defer(() => rmSync(cwd, { recursive: true }));
  const config = { listeners: { mqtt: { addr: `127.0.0.1:${port}` } }, shards: 1, hooks };
  writeFileSync(join(cwd, "akasa.yaml"), JSON.stringify(config));
  const args = [options.main, "start", "--config", "akasa.yaml"];
  const child = stack.adopt(spawn(process.execPath, args, { cwd, stdio: ["ignore", "ignore", "inherit"] }), stopChild);
  await untilReady(child, port, name);
  const client = async (): Promise<Socket> => {
    const socket = stack.adopt(connect({ host: "127.0.0.1", port, noDelay: true }), (open) => void open.destroy());
    await exchange(socket, packet(0x10, Buffer.from("\0\x04MQTT\x04\x02\0\0\0\0")), 4);
    return socket;
  };
  const subscriber = await client();
  await exchange(subscriber, packet(0x82, Buffer.from("\0\x01\0\x01#\0")), 5);
  subscriber.resume();
  const publishers = await Promise.all(Array.from({ length: Number(options.publishers) }, client));
  return { name, pid: child.pid ?? 0, port, publishers };
}

function cpuMicroseconds(pid: number): number {
  const ofThread = (id: string): number =>
    Number(readFileSync(`/proc/${pid}/task/${id}/schedstat`, "utf8").split(" ")[0]);
  return readdirSync(`/proc/${pid}/task`).reduce((sum, id) => sum + ofThread(id), 0) / 1000;
}

async function resultOf({ port }: Broker, task: string): Promise<unknown> {
  const client = await connectAsync(`mqtt://127.0.0.1:${port}`);
  await client.subscribeAsync("#");
  const result = await new Promise<Buffer>((resolve) => {
    client.on("message", (_topic, payload) => resolve(payload)).publish(`plant/${task}`, payloads[task]?.(0) ?? "");
  });
  await client.endAsync();
  return JSON.parse(result.toString());
}

/** Returns the microseconds per message. */
async function round({ pid, publishers }: Broker, task: string): Promise<number> {
  const window = Number(options.window);
  const repeats = Math.ceil(messagesPerRound / window / publishers.length);
  const before = cpuMicroseconds(pid);
  const send = async (socket: Socket, index: number): Promise<void> => {
    const bytes = publishes(task, index * window, window);
    for (let count = 0; count < repeats; count++) await exchange(socket, bytes, 4 * window);
  };
  await Promise.all(publishers.map(send));
  return (cpuMicroseconds(pid) - before) / (repeats * window * publishers.length);
}

async function compare(brokers: readonly Broker[], task: string): Promise<void> {
  const [expected, ...results] = await Promise.all(brokers.slice(1).map((broker) => resultOf(broker, task)));
  for (const result of results) assert.deepEqual(result, expected);
  const times = new Map(brokers.map((broker) => [broker, [] as number[]]));
  for (let count = -warmUpRounds; count < Number(options.rounds); count++) {
    for (const [broker, list] of times) list.push(await round(broker, task));
  }
  const medians = Array.from(
    times.values(),
    (list) => list.slice(warmUpRounds).toSorted((a, b) => a - b)[Number(options.rounds) >> 1],
  );
  process.stdout.write(`| ${task} | ${medians.map((time) => time?.toFixed(1)).join(" | ")} |\n`);
}

async function watchBystander({ name, port, publishers }: Broker): Promise<void> {
  const bystander = new Bystander(port);
  const bytes = publishes("spectrum", 0, 10);
  await bystander.latencies();
  for (const end = performance.now() + Number(options.seconds) * 1000; performance.now() < end;) {
    await Promise.all([exchange(publishers[0] as Socket, bytes, 40), pause(2)]);
  }
  process.stdout.write(latencyLine(name, await bystander.latencies()));
  await bystander.stop();
}

if (options.help === true || !existsSync(wasm)) {
  process.stdout.write(usage);
  process.exitCode = options.help === true ? 0 : 1;
} else {
  for (const task of Object.keys(payloads)) process.stdout.write(await hostShare(wasm, task));
  await using stack = new AsyncDisposableStack();
  const brokers: Broker[] = [];
  for (const [name, hooks] of Object.entries(setups)) brokers.push(await start(name, hooks, stack));
  process.stdout.write(`| µs per message | ${Object.keys(setups).join(" | ")} |\n`);
  for (const task of Object.keys(payloads)) await compare(brokers, task);
  for (const broker of brokers) await watchBystander(broker);
}
