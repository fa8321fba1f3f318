import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connectAsync } from "mqtt";
import { type BrokerProcess, freePort, startBroker } from "../harness/broker-process.ts";
import { compare } from "../harness/comparison.ts";
import { type FlowSink, openSink, sinkNames } from "./flow-sinks.ts";
import { buildGenerator, type Measurement, runGenerator } from "../harness/generator.ts";
import { describeMachine } from "../harness/machine.ts";
import { medianOf } from "../harness/median.ts";
import { findPeer, peers } from "../peers.ts";
import { shortNumber } from "../reports/report.ts";
import { appendResult } from "../results.ts";

const usage = `node bench/processing/flows.ts [options]

  64 publishers send QoS 1 messages of 200 bytes, with one in flight each, to an offline persistent session and to
  flows that write to a sink. The ratio compares the acknowledgement rates, and the final backlog shows whether the
  sink kept up. The first run is a warm-up and is not counted. Sinks that are not installed are skipped, with the
  reason.

  --only LIST       any of: none, mysql, postgresql, kafka (none: a flow that discards every message)
  --repeat N        alternating runs per case; the median is reported (default 3)
  --seconds N       measured time of one run (default 5)
  --baseline FOLDER compare each sink with another checkout, in alternating pairs, and record nothing
  --no-record       do not append to bench/results.ndjson
`;

const startMilliseconds = 30_000;
const warmupMilliseconds = 2000;

/** A flow that consumes every message and discards it. */
const none = "none";

interface FlowOptions {
  readonly only: readonly string[];
  readonly repeat: number;
  readonly seconds: number;
  readonly record: boolean;
  readonly baseline: string | undefined;
}

function readWords(): FlowOptions | null {
  const { values: words } = parseArgs({
    allowNegative: true,
    options: {
      only: { type: "string", default: [none, ...sinkNames].join(",") },
      repeat: { type: "string", default: "3" },
      seconds: { type: "string", default: "5" },
      record: { type: "boolean", default: true },
      baseline: { type: "string" },
      help: { type: "boolean", default: false },
    },
  });
  if (words.help) return null;
  const { only, repeat, seconds, record, baseline } = words;
  return { only: only.split(","), repeat: Number(repeat), seconds: Number(seconds), record, baseline };
}

/** With the default limit, the offline session's queue would fill within two seconds and drop later messages. */
const roomForAll = "max_in_db_pending_messages: 4000000000\nmax_queued_bytes_per_session: 1000000000000\n";

/** Publishes to a broker with a flow to the sink or, if there is no sink, with an offline session. */
async function measure(sink: FlowSink | typeof none | null, seconds: number, name = "akasa"): Promise<Measurement> {
  const peer = findPeer(name);
  if (peer === undefined) throw new Error(`${name} is not among the peers`);
  const folder = mkdtempSync(join(tmpdir(), "akasa-flows-"));
  mkdirSync(join(folder, "connections"));
  if (sink === none) writeFlow(folder, { steps: [{ where: false }], to: {} });
  else if (sink !== null) {
    writeFlow(folder, { to: { connection: "sink", ...sink.target } });
    writeFileSync(join(folder, "connections/sink.yaml"), JSON.stringify({ [sink.system]: sink.connection }));
  }
  const http = await freePort();
  const listeners = `{ mqtt: { addr: '127.0.0.1:{port}' }, http: { addr: '127.0.0.1:${http}' } }`;
  const config = `listeners: ${listeners}\ndata_dir: {data}\nflows_dir: ${folder}\n${roomForAll}`;
  const broker = await startBroker({ ...peer, config }, { onAllCores: true });
  try {
    if (sink === null) await leaveSession(broker);
    else await untilFirstWritten(broker, http);
    const load = { publishers: 64, subscribers: 64, payload: 200, subscribe: 0, count: 0 };
    const time = { milliseconds: seconds * 1000, warmup: warmupMilliseconds, port: broker.port, broker: broker.pid };
    const measured = await runGenerator({ workload: "durable-write", options: { ...load, ...time } });
    const metrics = await readMetrics(http);
    const waiting = Number(/^akasa_flow_queued_messages\{.*\} (\d+)$/m.exec(metrics)?.[1] ?? 0);
    const dropped = [...metrics.matchAll(/^akasa_messages_dropped_total\{.*\} (\d+)$/gm)];
    // A dropped message costs almost nothing but is still acknowledged, which would distort the result.
    if (dropped.some(([, count]) => count !== "0")) throw new Error("messages were dropped: this rate says nothing");
    return { ...measured, rate: (measured["delivered"] ?? 0) / (measured["seconds"] ?? 1), waiting };
  } finally {
    await broker.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}

function writeFlow(folder: string, flow: object): void {
  writeFileSync(join(folder, "bench.yaml"), JSON.stringify({ from: ["durable/#"], ...flow }));
}

async function readMetrics(http: number): Promise<string> {
  const answer = await fetch(`http://127.0.0.1:${http}/metrics`);
  return answer.text();
}

/** Loading the driver and connecting are part of startup and are not measured. */
async function untilFirstWritten({ port }: BrokerProcess, http: number): Promise<void> {
  const client = await connectAsync(`mqtt://127.0.0.1:${port}`);
  await client.publishAsync("durable/first", "", { qos: 1 });
  await client.endAsync();
  const deadline = performance.now() + startMilliseconds;
  while (!/^akasa_flow_messages_total\{.*result="(written|filtered)"\} [1-9]/m.test(await readMetrics(http))) {
    if (performance.now() > deadline) throw new Error(`the flow wrote nothing for ${startMilliseconds / 1000} s`);
    await pause(50);
  }
}

/** Creates an offline persistent session that subscribes to all published topics. */
async function leaveSession({ port }: BrokerProcess): Promise<void> {
  const client = await connectAsync(`mqtt://127.0.0.1:${port}`, { clientId: "away", clean: false });
  await client.subscribeAsync("durable/#", { qos: 1 });
  await client.endAsync();
}

/** The sinks that are available on this machine. */
async function openSinks(names: readonly string[]): Promise<Map<string, FlowSink | typeof none>> {
  const opened = new Map<string, FlowSink | typeof none>();
  for (const name of names) {
    const sink = name === none ? none : await openSink(name);
    if (sink !== null) opened.set(name, sink);
  }
  return opened;
}

function tell(name: string, measured: Measurement, ratio: number | null, options: FlowOptions): void {
  const { rate = 0, broker_cpu_us: cpu = 0, delivered = 1, waiting = 0 } = measured;
  const parts = [`${shortNumber(rate)} per s`, `${shortNumber(cpu / delivered)} us CPU`];
  if (ratio !== null) parts.push(`ratio ${shortNumber(ratio)}`, `${waiting.toLocaleString("en-US")} wait at the end`);
  process.stdout.write(`${name.padEnd(12)}${parts.join("; ")}\n`);
  if (!options.record) return;
  const { repeat, seconds } = options;
  const version = peers.get("akasa")?.version() ?? "";
  const about = { workload: `flow-${name}`, peer: "akasa", version, unit: "message", repeat, seconds, ratio };
  appendResult({ date: new Date().toISOString(), ...describeMachine(), ...about, median: measured });
}

type Sinks = ReadonlyMap<string, FlowSink | typeof none>;

async function compareWithOffline(sinks: Sinks, options: FlowOptions): Promise<void> {
  // Alternate the runs, so that a temporary slowdown of the machine affects all variants.
  const runs = new Map(["offline", ...sinks.keys()].map((name): [string, Measurement[]] => [name, []]));
  for (let round = 0; round < options.repeat; round++) {
    for (const [name, measured] of runs) measured.push(await measure(sinks.get(name) ?? null, options.seconds));
  }
  const reference = medianOf(runs.get("offline") ?? [])["rate"] ?? 0;
  for (const [name, measured] of runs) {
    const median = medianOf(measured);
    tell(name, median, name === "offline" ? null : (median["rate"] ?? 0) / reference, options);
  }
}

/** Prints each sink's write rate as a ratio to the baseline, with its 95 % confidence interval. */
async function compareWithBaseline(sinks: Sinks, baseline: string, { repeat, seconds }: FlowOptions): Promise<void> {
  const checkouts = ["akasa", `akasa@${baseline}`];
  for (const [name, sink] of sinks) {
    const rates = new Map(checkouts.map((checkout): [string, number[]] => [checkout, []]));
    for (let round = 0; round < repeat; round++) {
      // Swap the order in each round, because the table grows and the server warms up.
      for (const checkout of round % 2 === 0 ? checkouts : checkouts.toReversed()) {
        const { rate = 0, waiting = 0 } = await measure(sink, seconds, checkout);
        // Messages that are still queued were acknowledged, but not written.
        rates.get(checkout)?.push(rate - waiting / (seconds + warmupMilliseconds / 1000));
      }
    }
    const [own = [], other = []] = rates.values();
    const result = compare(own, other);
    if (result === null) throw new Error("--baseline needs --repeat 2 or more");
    const [ratio, low, high] = [result.ratio, result.low, result.high].map((value) => value.toFixed(2));
    process.stdout.write(`${name.padEnd(12)}${ratio} times the baseline's write rate (${low} to ${high})\n`);
  }
}

async function run(options: FlowOptions): Promise<void> {
  const opened = await openSinks(options.only);
  try {
    for (const sink of opened.values()) await measure(sink, options.seconds);
    if (options.baseline === undefined) await compareWithOffline(opened, options);
    else await compareWithBaseline(opened, options.baseline, options);
  } finally {
    for (const sink of opened.values()) if (sink !== none) await sink[Symbol.asyncDispose]();
  }
}

const options = readWords();
if (options === null) {
  process.stdout.write(usage);
} else {
  buildGenerator();
  await run(options);
}
