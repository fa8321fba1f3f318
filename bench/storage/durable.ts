import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { type BrokerProcess, startBroker } from "../harness/broker-process.ts";
import { buildGenerator, type Measurement, runGenerator } from "../harness/generator.ts";
import { describeMachine } from "../harness/machine.ts";
import { medianOf } from "../harness/median.ts";
import { asInstalled, type Peer, peers } from "../peers.ts";
import { memoryOf } from "../harness/process-memory.ts";
import { shortNumber } from "../reports/report.ts";
import { appendResult } from "../results.ts";

const usage = `node bench/storage/durable.ts [options]

  Measures the cost of durable messages, with an fsync before each acknowledgement. --folder must be on a real disk:
  results from an in-memory file system are meaningless.

  write             QoS 1 messages of 200 bytes for 1000 offline sessions: 256 publishers with one message in flight
                    each, then a single publisher
  backlog           queues a million messages, restarts the broker and reconnects the sessions: sequentially, then
                    concurrently (from a copy of the backlog)
  --only NAME       one of the two
  --messages N      length of the backlog (default 1,000,000)
  --repeat N        runs of write, and starts with the backlog; the median is reported (default 3)
  --seconds N       measured time of one run of write (default 5)
  --folder PATH     where to create data directories (default ${tmpdir()})
  --no-record       do not append to bench/results.ndjson
`;

const sessions = 1000;
const payload = 200;

interface DurableOptions {
  readonly only: string | undefined;
  readonly messages: number;
  readonly repeat: number;
  readonly seconds: number;
  readonly folder: string;
  readonly record: boolean;
}

function readWords(): DurableOptions | null {
  const { values } = parseArgs({
    allowNegative: true,
    options: {
      only: { type: "string" },
      messages: { type: "string", default: "1000000" },
      repeat: { type: "string", default: "3" },
      seconds: { type: "string", default: "5" },
      folder: { type: "string", default: tmpdir() },
      record: { type: "boolean", default: true },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return null;
  const [messages, repeat, seconds] = [values.messages, values.repeat, values.seconds].map(Number) as [
    number,
    number,
    number,
  ];
  return { only: values.only, messages, repeat, seconds, folder: values.folder, record: values.record };
}

function akasa(): Peer {
  const peer = peers.get("akasa");
  if (peer === undefined) throw new Error("akasa is not among the peers");
  return peer;
}

const generate = async (
  broker: BrokerProcess,
  workload: string,
  options: Record<string, number>,
): Promise<Measurement> => {
  const about = { port: broker.port, broker: broker.pid, subscribers: sessions, payload };
  return { ...(await runGenerator({ workload, options: { ...about, ...options } })), ...memoryOf(broker.pid) };
};

function withRates(measured: Measurement): Measurement {
  const { delivered = 0, seconds = 1, broker_cpu_us = 0 } = measured;
  return { ...measured, rate: delivered / seconds, cpu_us: broker_cpu_us / delivered };
}

const megabytes = (bytes: number | undefined): string => `${shortNumber((bytes ?? 0) / 1e6)} MB`;

function tell(name: string, measured: Measurement, options: DurableOptions): void {
  const faults = ["lost", "gaps", "duplicates"].filter((fault) => (measured[fault] ?? 0) > 0);
  const parts = [
    measured["rate"] === undefined ? "" : `${shortNumber(measured["rate"])} per s`,
    measured["cpu_us"] === undefined ? "" : `${shortNumber(measured["cpu_us"])} us CPU`,
    measured["latency_p50_us"] === undefined
      ? ""
      : `p50 ${shortNumber(measured["latency_p50_us"])}, p99 ${shortNumber(measured["latency_p99_us"])} us`,
    measured["start_seconds"] === undefined ? "" : `listens after ${shortNumber(measured["start_seconds"])} s`,
    `RSS ${megabytes(measured["rss_bytes"])} (of it files ${megabytes(measured["rss_file_bytes"])}), ` +
      `peak ${megabytes(measured["rss_peak_bytes"])}`,
    (measured["others_cores"] ?? 0) > 0.1 ? `other processes used ${shortNumber(measured["others_cores"])} cores` : "",
    ...faults.map((fault) => `${measured[fault]} ${fault.toUpperCase()}`),
  ];
  process.stdout.write(`${name.padEnd(28)}${parts.filter((part) => part !== "").join("; ")}\n`);
  if (faults.length > 0) process.exitCode = 1;
  if (!options.record) return;
  const about = { workload: name, peer: "akasa", version: akasa().version(), unit: "message" };
  const { repeat, seconds } = options;
  appendResult({
    date: new Date().toISOString(),
    ...describeMachine(),
    ...about,
    repeat,
    seconds,
    ratio: null,
    median: measured,
  });
}

/** Runs `body` with a broker on the folder. */
async function withBroker<T>(dataFolder: string, body: (broker: BrokerProcess) => Promise<T>): Promise<T> {
  // Use all cores, because flushes and compaction run in background threads.
  const broker = await startBroker(asInstalled(akasa()), { dataFolder, onAllCores: true });
  try {
    return await body(broker);
  } finally {
    await broker.stop();
  }
}

async function write(options: DurableOptions): Promise<void> {
  for (const publishers of [256, 1]) {
    const runs: Measurement[] = [];
    for (let round = 0; round < options.repeat; round++) {
      const folder = mkdtempSync(join(options.folder, "akasa-durable-"));
      const load = { publishers, count: 0, milliseconds: options.seconds * 1000, warmup: 2000 };
      runs.push(withRates(await withBroker(folder, (broker) => generate(broker, "durable-write", load))));
      rmSync(folder, { recursive: true, force: true });
    }
    tell(`durable-write-${publishers}`, medianOf(runs), options);
  }
}

async function fill(options: DurableOptions): Promise<string> {
  const folder = mkdtempSync(join(options.folder, "akasa-durable-"));
  const load = { publishers: 256, count: options.messages };
  const measured = await withBroker(folder, (broker) => generate(broker, "durable-write", load));
  tell("durable-backlog-fill", withRates(measured), options);
  return folder;
}

/** Runs `body` with a broker on a copy of the folder, and passes it the startup time in seconds. */
async function withCopy(
  full: string,
  options: DurableOptions,
  body: (broker: BrokerProcess, seconds: number) => Promise<Measurement> | Measurement,
): Promise<Measurement> {
  const folder = mkdtempSync(join(options.folder, "akasa-durable-"));
  cpSync(full, folder, { recursive: true });
  // Otherwise the broker's first flush would wait for the copy.
  execFileSync("sync", ["--file-system", folder]);
  const before = performance.now();
  try {
    return await withBroker(folder, async (broker) => body(broker, (performance.now() - before) / 1000));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function backlog(options: DurableOptions): Promise<void> {
  const full = await fill(options);
  const starts: Measurement[] = [];
  while (starts.length < options.repeat) {
    starts.push(await withCopy(full, options, ({ pid }, seconds) => ({ start_seconds: seconds, ...memoryOf(pid) })));
  }
  tell("durable-backlog-start", medianOf(starts), options);
  for (const window of [1, sessions]) {
    const load = { count: options.messages, window };
    const measured = await withCopy(full, options, (broker) => generate(broker, "durable-read", load));
    tell(`durable-backlog-drain-${window}`, withRates(measured), options);
  }
  rmSync(full, { recursive: true, force: true });
}

const options = readWords();
if (options === null) {
  process.stdout.write(usage);
} else {
  buildGenerator();
  if (options.only !== "backlog") await write(options);
  if (options.only !== "write") await backlog(options);
}
