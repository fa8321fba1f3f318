import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { connectAsync } from "mqtt";
import { type BrokerProcess, startBroker } from "../harness/broker-process.ts";
import { compare } from "../harness/comparison.ts";
import { buildGenerator, type Measurement, runGenerator } from "../harness/generator.ts";
import { describeMachine } from "../harness/machine.ts";
import { median, medianOf } from "../harness/median.ts";
import { asInstalled, findPeer, type Peer } from "../peers.ts";
import { memoryOf } from "../harness/process-memory.ts";
import { shortNumber } from "../reports/report.ts";
import { appendResult } from "../results.ts";

const usage = `node bench/storage/streams.ts [options]

  Measures streams and queues with 200-byte messages on 1000 topics. The cases of a part alternate, and each ratio is
  the geometric mean of the rounds, with its 95 % confidence interval.

  unrelated         CPU time of clean sessions, with and without a stream and a queue on other topics
  append            appending to a stream, compared with queueing for one offline persistent session
  replay            one reader, compared with the append rates if append is selected too
  latency           p99 latency of other clients, with and without 100 replaying readers
  size              start time, memory and seek time of a stream that is 10 times as long (needs 3 GB of disk)
  queue             1 and 10 workers drain a queue

  --only LIST       the parts to run (default: all)
  --messages N      length of the shorter stream, a multiple of 20,000 (default 1,000,000)
  --repeat N        rounds (default 5)
  --seconds N       measured time of one run (default 2)
  --warmup N        seconds before the measured time (default 2)
  --folder PATH     keep the filled streams in this folder, and reuse them (default: a temporary folder)
  --peer NAME       a variant or another checkout, such as akasa-epoll or akasa@FOLDER; records nothing
  --no-record       do not append to bench/results.ndjson
`;

const { values } = parseArgs({
  allowNegative: true,
  options: {
    only: { type: "string", default: "unrelated,append,replay,latency,size,queue" },
    messages: { type: "string", default: "1000000" },
    repeat: { type: "string", default: "5" },
    seconds: { type: "string", default: "2" },
    warmup: { type: "string", default: "2" },
    folder: { type: "string" },
    peer: { type: "string" },
    record: { type: "boolean", default: true },
    help: { type: "boolean", default: false },
  },
});
const parts = values.only.split(",");
const messages = Number(values.messages);
const repeat = Number(values.repeat);
const seconds = Number(values.seconds);
const timed = { milliseconds: seconds * 1000, warmup: Number(values.warmup) * 1000 };

const topics = 1000;
const seeksPerRun = 20;
const stream = "streams: { history: { filter: 'durable/#' } }\n";
const queue = "queues: { jobs: { filter: 'durable/#' } }\n";

/** With the default limits, the offline session would drop messages within seconds. */
const roomForAll = "max_in_db_pending_messages: 4000000000\nmax_queued_bytes_per_session: 1000000000000\n";

/** The publishers, by name. Consecutive messages of a publisher have different topics. */
const writers = {
  "250x1": { publishers: 250, window: 1, subscribers: topics, subscribe: 0 },
  "50x32": { publishers: 50, window: 32, subscribers: topics, subscribe: 0 },
} as const;

type Cases = Record<string, () => Promise<Measurement>>;
type Runs = ReadonlyMap<string, readonly Measurement[]>;

function akasa(): Peer {
  const peer = findPeer(values.peer ?? "akasa");
  if (peer === undefined) throw new Error(`${values.peer} is not among the peers`);
  return values.peer === undefined ? asInstalled(peer) : peer;
}

/** Runs `body` with a broker that uses all cores, because the store reads and writes in background threads. */
async function withBroker<T>(
  config: string,
  dataFolder: string | null,
  body: (broker: BrokerProcess) => Promise<T>,
): Promise<T> {
  const peer = akasa();
  const options = { onAllCores: true, ...(dataFolder === null ? {} : { dataFolder }) };
  const broker = await startBroker({ ...peer, config: peer.config + config }, options);
  try {
    return await body(broker);
  } finally {
    await broker.stop();
  }
}

async function generate(broker: BrokerProcess, workload: string, load: Record<string, number>): Promise<Measurement> {
  const options = { port: broker.port, broker: broker.pid, payload: 200, qos: 1, topics, ...load };
  const measured = await runGenerator({ workload, options });
  const { delivered = 0, seconds: elapsed = 1, broker_cpu_us: cpu = 0, generator_cpu_us: generatorCpu = 0 } = measured;
  const generatorBusy = generatorCpu / elapsed / 1e6;
  return { ...measured, rate: delivered / elapsed, cpu_us: cpu / delivered, generator_busy: generatorBusy };
}

/** Returns the data directory of a stream with `count` messages, and fills it on first use. */
async function filled(folder: string, count: number): Promise<string> {
  const path = join(folder, `stream-${count}`);
  if (existsSync(path)) return path;
  const partial = mkdtempSync(`${path}-`);
  await withBroker(stream, partial, (broker) => generate(broker, "durable-write", { ...writers["50x32"], count }));
  execFileSync("sync", ["--file-system", partial]);
  renameSync(partial, path);
  return path;
}

/** Runs each case once per round, in reverse order in every second round, and prints the medians. */
async function alternate(cases: Cases): Promise<Runs> {
  const entries = Object.entries(cases);
  const runs = new Map(entries.map(([name]): [string, Measurement[]] => [name, []]));
  for (let round = 0; round < repeat; round++) {
    for (const [name, run] of round % 2 === 0 ? entries : entries.toReversed()) runs.get(name)?.push(await run());
  }
  for (const [name, measured] of runs) report(name, medianOf(measured));
  return runs;
}

const columns = [
  ["rate", "per s", 1],
  ["cpu_us", "us CPU", 1],
  ["latency_p50_us", "us p50", 1],
  ["latency_p99_us", "us p99", 1],
  ["replay_rate", "replayed per s", 1],
  ["generator_busy", "% generator load", 100],
  ["start_seconds", "s to start", 1],
  ["rss_anonymous_bytes", "MB anonymous RSS", 1e-6],
  ["rss_file_bytes", "MB file RSS", 1e-6],
  ["seek_offset_ms", "ms to seek an offset", 1],
  ["seek_time_ms", "ms to seek a time", 1],
] as const;

function report(name: string, measured: Measurement): void {
  const cells = columns.flatMap(([field, unit, factor]) => {
    const value = measured[field];
    return value === undefined ? [] : [`${shortNumber(value * factor)} ${unit}`];
  });
  const faults = ["lost", "gaps", "duplicates"].filter((fault) => (measured[fault] ?? 0) > 0);
  cells.push(...faults.map((fault) => `${measured[fault]} ${fault.toUpperCase()}`));
  if (faults.length > 0) process.exitCode = 1;
  process.stdout.write(`${name.padEnd(20)}${cells.join("; ")}\n`);
  if (!values.record || values.peer !== undefined) return;
  const about = { workload: `streams-${name}`, peer: "akasa", version: akasa().version(), unit: "message" };
  const result = { repeat, seconds, ratio: null, median: measured };
  appendResult({ date: new Date().toISOString(), ...describeMachine(), ...about, ...result });
}

/** Prints the ratio of a field between two cases, if both were measured. */
function reportRatio(runs: Runs, field: string, name: string, reference: string): void {
  if (!runs.has(name) || !runs.has(reference)) return;
  const of = (each: string): number[] => runs.get(each)?.map((run) => run[field] ?? Number.NaN) ?? [];
  const result = compare(of(name), of(reference));
  const ratio = shortNumber(result?.ratio ?? median(of(name)) / median(of(reference)));
  const interval = result === null ? "" : ` (${shortNumber(result.low)} to ${shortNumber(result.high)})`;
  process.stdout.write(`  ${field} of ${name} / ${reference}: ${ratio}${interval}\n`);
}

async function unrelated(): Promise<void> {
  const load = { publishers: 50, subscribers: 50, window: 32, ...timed };
  const run = (config: string) => () => withBroker(config, null, (broker) => generate(broker, "flow", load));
  const runs = await alternate({ "unrelated-without": run(""), "unrelated-with": run(stream + queue) });
  reportRatio(runs, "cpu_us", "unrelated-with", "unrelated-without");
}

function appendCases(): Cases {
  const cases: Cases = {};
  for (const [name, shape] of Object.entries(writers)) {
    const write = (broker: BrokerProcess): Promise<Measurement> =>
      generate(broker, "durable-write", { ...shape, ...timed, count: 0 });
    cases[`append-${name}`] = () => withBroker(stream, null, write);
    cases[`offline-${name}`] = () =>
      withBroker(roomForAll, null, async (broker) => {
        const client = await connectAsync(`mqtt://127.0.0.1:${broker.port}`, { clientId: "offline", clean: false });
        await client.subscribeAsync("durable/#", { qos: 1 });
        await client.endAsync();
        return write(broker);
      });
  }
  return cases;
}

/** At QoS 1, the window is the default of `max_inflight_client`: 128 messages. */
function replayCases(broker: BrokerProcess): Cases {
  const cases: Cases = {};
  for (const version of [4, 5]) {
    for (const qos of [1, 0]) {
      // The broker stays up between runs, so it needs less warm-up.
      const load = { version, qos, count: messages, ...timed, warmup: timed.warmup / 4 };
      cases[`replay-qos${qos}${version === 5 ? "-v5" : ""}`] = () => generate(broker, "stream-read", load);
    }
  }
  return cases;
}

async function appendAndReplay(folder: string): Promise<void> {
  const appends = parts.includes("append") ? appendCases() : {};
  const runs = parts.includes("replay")
    ? await withBroker(stream, await filled(folder, messages), (broker) =>
        alternate({ ...appends, ...replayCases(broker) }),
      )
    : await alternate(appends);
  const replays = [...runs.keys()].filter((name) => name.startsWith("replay"));
  for (const shape of Object.keys(writers)) {
    reportRatio(runs, "rate", `append-${shape}`, `offline-${shape}`);
    for (const replay of replays) reportRatio(runs, "rate", replay, `append-${shape}`);
  }
}

async function latency(folder: string): Promise<void> {
  const runs = await withBroker(stream, await filled(folder, messages), async (broker) => {
    const time = { ...timed, warmup: timed.warmup / 4 };
    const others = (): Promise<Measurement> =>
      generate(broker, "flow", { publishers: 100, subscribers: 100, rate: 5000, ...time });
    const withReaders = async (): Promise<Measurement> => {
      const load = { subscribers: 100, count: messages, ...time, linger: 300 };
      const [measured, readers] = await Promise.all([others(), generate(broker, "stream-read", load)]);
      const faults = ["gaps", "duplicates"].map(
        (name) => [name, (measured[name] ?? 0) + (readers[name] ?? 0)] as const,
      );
      return { ...measured, ...Object.fromEntries(faults), replay_rate: readers["rate"] ?? 0 };
    };
    // Warm up both code paths.
    await withReaders();
    return alternate({ "latency-without": others, "latency-with": withReaders });
  });
  reportRatio(runs, "latency_p99_us", "latency-with", "latency-without");
}

/** Returns the milliseconds from SUBSCRIBE to the first message, and that message's timestamp. */
async function seek({ port }: BrokerProcess, position: string): Promise<{ elapsed: number; timestamp: string }> {
  const options = { protocolVersion: 5, properties: { receiveMaximum: 1 } } as const;
  const client = await connectAsync(`mqtt://127.0.0.1:${port}`, options);
  const first = Promise.withResolvers<string>();
  client.once("message", (_topic, _payload, { properties }) => {
    first.resolve(String(properties?.userProperties?.["akasa-timestamp"]));
  });
  const properties = { userProperties: { "stream-offset": position } };
  const began = performance.now();
  await client.subscribeAsync("$stream/history", { qos: 1, properties });
  const timestamp = await first.promise;
  const elapsed = performance.now() - began;
  await client.endAsync(true);
  return { elapsed, timestamp };
}

function startAndSeek(dataFolder: string, count: number): Promise<Measurement> {
  const began = performance.now();
  return withBroker(stream, dataFolder, async (broker) => {
    const started = { start_seconds: (performance.now() - began) / 1000, ...memoryOf(broker.pid) };
    const [byOffset, byTime]: [number[], number[]] = [[], []];
    for (let index = 0; index < seeksPerRun; index++) {
      const { elapsed, timestamp } = await seek(broker, `offset:${Math.floor((count * (index + 0.5)) / seeksPerRun)}`);
      byOffset.push(elapsed);
      byTime.push((await seek(broker, timestamp)).elapsed);
    }
    return { ...started, seek_offset_ms: median(byOffset), seek_time_ms: median(byTime) };
  });
}

async function size(folder: string): Promise<void> {
  const [short, long] = [await filled(folder, messages), await filled(folder, messages * 10)];
  const runs = await alternate({
    "size-short": () => startAndSeek(short, messages),
    "size-long": () => startAndSeek(long, messages * 10),
  });
  for (const field of ["start_seconds", "rss_bytes", "seek_offset_ms", "seek_time_ms"]) {
    reportRatio(runs, field, "size-long", "size-short");
  }
}

async function drainQueue(): Promise<void> {
  const count = messages / 20;
  const runs = await withBroker(queue, null, async (broker) => {
    const drain = (workers: number) => async () => {
      await generate(broker, "durable-write", { ...writers["50x32"], count });
      return generate(broker, "queue-read", { subscribers: workers, count });
    };
    await drain(10)();
    return alternate({ "queue-1": drain(1), "queue-10": drain(10) });
  });
  reportRatio(runs, "rate", "queue-10", "queue-1");
}

if (values.help) {
  process.stdout.write(usage);
} else {
  const unknown = parts.find((part) => !["unrelated", "append", "replay", "latency", "size", "queue"].includes(part));
  if (unknown !== undefined) throw new Error(`--only: there is no part named ${unknown}`);
  if (!(messages > 0) || messages % (20 * topics) !== 0) throw new Error("--messages must be a multiple of 20,000");
  buildGenerator();
  const folder = values.folder ?? mkdtempSync(join(tmpdir(), "akasa-streams-"));
  try {
    if (parts.includes("unrelated")) await unrelated();
    if (parts.includes("append") || parts.includes("replay")) await appendAndReplay(folder);
    if (parts.includes("latency")) await latency(folder);
    if (parts.includes("size")) await size(folder);
    if (parts.includes("queue")) await drainQueue();
  } finally {
    if (values.folder === undefined) rmSync(folder, { recursive: true, force: true });
  }
}
