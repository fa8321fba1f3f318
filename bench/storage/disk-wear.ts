// Measures how many bytes a broker writes to disk: under the load of a home, and for a stream at its retention limit.
import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connectAsync } from "mqtt";
import { cliFile } from "../../scripts/compatibility/source-layout.ts";
import { LoopDisk } from "../../test/kit/loop-disk.ts";
import { freePort, stopChild, untilReady } from "../harness/broker-process.ts";
import { buildGenerator, runGenerator } from "../harness/generator.ts";
import { brokerEnvironment } from "../peers.ts";

const usage = `node bench/storage/disk-wear.ts [options]

Prints the bytes that each broker's process sent to the disk (Linux only).

  --workload NAME  home (default): 200 retained updates per minute on 200 topics, for one connected persistent
                     subscriber; with durability local and interval, and on mosquitto with its default autosave
                   quiet-stream: ten 200-byte messages per second, for a stream at its limit of 20 MB
                   busy-stream: a million 200-byte messages from 50 publishers with 32 in flight, for the same stream
  --minutes N      duration of home and quiet-stream (default 31, because mosquitto saves every 30 minutes)
  --qos N          QoS of home and quiet-stream (default 0)
  --folder PATH    a folder on the disk to test; tmpfs counts no bytes
  --image          gives each broker an ext4 image, and counts the writes of that device with the journal; needs root
  --beside FOLDER  also measures this other checkout of Akasa
`;

const { values } = parseArgs({
  options: {
    workload: { type: "string", default: "home" },
    minutes: { type: "string", default: "31" },
    qos: { type: "string", default: "0" },
    folder: { type: "string", default: tmpdir() },
    image: { type: "boolean", default: false },
    beside: { type: "string" },
    help: { type: "boolean", default: false },
  },
});
const minutes = Number(values.minutes);
const qos = Number(values.qos) as 0 | 1 | 2;

const payloadBytes = 200;
const streamBytes = 20_000_000;

/** mosquitto, or a checkout of Akasa with its settings. */
type Subject = { readonly name: string } & (
  | { readonly kind: "mosquitto" }
  | { readonly kind: "akasa"; readonly checkout: string; readonly settings: object }
);

interface Running {
  readonly port: number;
  readonly pid: number;
  /** Returns the bytes written so far. */
  readonly written: () => number;
}

/** Runs a load, and returns its result with the unit. */
type Load = (broker: Running) => Promise<string>;

function start(subject: Subject, folder: string, port: number): ChildProcess {
  const file = join(folder, "broker.conf");
  if (subject.kind === "mosquitto") {
    const lines = [`listener ${port} 127.0.0.1`, "allow_anonymous true", `user ${userInfo().username}`];
    writeFileSync(file, [...lines, "persistence true", `persistence_location ${folder}/`, ""].join("\n"));
    return spawn("mosquitto", ["-c", file], { env: brokerEnvironment, stdio: "ignore" });
  }
  const listeners = { mqtt: { addr: `127.0.0.1:${port}` } };
  writeFileSync(file, JSON.stringify({ listeners, auth: { enable: false }, data_dir: "data", ...subject.settings }));
  const program = cliFile(resolve(subject.checkout), "main.ts");
  return spawn(process.execPath, [program, "start", "--config", file], { cwd: folder, stdio: "ignore" });
}

function writtenByProcess(pid: number): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
}

function writtenToDevice(folder: string): number {
  const { dev } = statSync(folder);
  const device = `${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`;
  const sectors = readFileSync(`/sys/dev/block/${device}/stat`, "utf8").trim().split(/\s+/)[6];
  return Number(sectors) * 512;
}

/** Returns the bytes that the broker writes during `work`. */
async function bytesWritten({ written }: Running, work: () => Promise<unknown>): Promise<number> {
  // Earlier writes are not part of the load. Linux writes them to the device within 35 seconds.
  await sleep(values.image ? 40_000 : 10_000);
  const before = written();
  await work();
  return written() - before;
}

async function atRate(perMinute: number, publish: (index: number) => Promise<unknown>): Promise<void> {
  const startedAt = performance.now();
  for (let index = 0; index < minutes * perMinute; index++) {
    await publish(index);
    await sleep(Math.max(0, startedAt + ((index + 1) * 60_000) / perMinute - performance.now()));
  }
}

async function home(broker: Running): Promise<string> {
  const url = `mqtt://127.0.0.1:${broker.port}`;
  const subscriber = await connectAsync(url, { clientId: "home", clean: false });
  await subscriber.subscribeAsync("#", { qos: 1 });
  const publisher = await connectAsync(url);
  const update = (index: number): Promise<unknown> => {
    const reading = { battery: 97, humidity: 40 + (index % 23), linkquality: index % 255, temperature: 21.4 };
    return publisher.publishAsync(`zigbee2mqtt/sensor-${index % 200}`, JSON.stringify(reading), { retain: true, qos });
  };
  const bytes = await bytesWritten(broker, () => atRate(200, update));
  await Promise.all([publisher.endAsync(), subscriber.endAsync()]);
  return `${Math.round((bytes / 1000) * (60 / minutes))} KB per hour`;
}

function append({ port, pid }: Running, count: number): Promise<unknown> {
  const publishers = { publishers: 50, window: 32, subscribers: 1000, subscribe: 0, topics: 1000 };
  const options = { port, broker: pid, payload: payloadBytes, qos: 1, count, ...publishers };
  return runGenerator({ workload: "durable-write", options });
}

async function quietStream(broker: Running): Promise<string> {
  await append(broker, (streamBytes / payloadBytes) * 2);
  const publisher = await connectAsync(`mqtt://127.0.0.1:${broker.port}`);
  const publish = (index: number): Promise<unknown> =>
    publisher.publishAsync(`durable/${index % 1000}`, randomBytes(payloadBytes), { qos });
  const bytes = await bytesWritten(broker, () => atRate(600, publish));
  await publisher.endAsync();
  return `${(bytes / 1e6 / minutes).toFixed(1)} MB per minute`;
}

async function busyStream(broker: Running): Promise<string> {
  const count = 1_000_000;
  const bytes = await bytesWritten(broker, () => append(broker, count));
  return `${(bytes / count / payloadBytes).toFixed(2)} bytes per payload byte`;
}

async function measure(subject: Subject, load: Load): Promise<string> {
  using disk = values.image ? new LoopDisk("ext4") : null;
  const folder = mkdtempSync(join(disk?.path ?? values.folder, "akasa-wear-"));
  const port = await freePort();
  const child = start(subject, folder, port);
  try {
    await untilReady(child, port, subject.name);
    const pid = child.pid as number;
    const written = (): number => (disk === null ? writtenByProcess(pid) : writtenToDevice(folder));
    return `${subject.name}: ${await load({ port, pid, written })}\n`;
  } finally {
    await stopChild(child);
    rmSync(folder, { recursive: true });
  }
}

function checkouts(name: string, settings: object): Subject[] {
  const own = { kind: "akasa", name, checkout: join(import.meta.dirname, "../.."), settings } as const;
  const { beside } = values;
  return beside === undefined ? [own] : [own, { ...own, name: `${name}@${beside}`, checkout: beside }];
}

async function measureStream(load: Load): Promise<string[]> {
  buildGenerator();
  const lines: string[] = [];
  const settings = { streams: { history: { filter: "durable/#", max_bytes: streamBytes } } };
  for (const subject of checkouts("local", settings)) lines.push(await measure(subject, load));
  return lines;
}

function measureHome(): Promise<string[]> {
  const levels = ["local", "interval"].flatMap((durability) => checkouts(durability, { durability }));
  const subjects: Subject[] = [...levels, { kind: "mosquitto", name: "mosquitto" }];
  return Promise.all(subjects.map((subject) => measure(subject, home)));
}

const workloads = new Map([
  ["home", measureHome],
  ["quiet-stream", () => measureStream(quietStream)],
  ["busy-stream", () => measureStream(busyStream)],
]);
const workload = workloads.get(values.workload);
if (values.help || workload === undefined) {
  process.stdout.write(usage);
  process.exitCode = values.help ? 0 : 1;
} else {
  process.stdout.write((await workload()).join(""));
}
