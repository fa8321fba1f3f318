// Compares the CPU time of a single broker, two shards and three nodes at ordinary loads.
import { existsSync, readFileSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { ClusterMachines, loopbackMachines } from "../../test/kit/cluster-machines.ts";
import { freePorts } from "../../test/kit/free-ports.ts";
import { temporaryFolder } from "../../test/kit/temporary-folder.ts";
import { type BrokerProcess, startBroker } from "../harness/broker-process.ts";
import { buildGenerator, type Measurement, runGenerator } from "../harness/generator.ts";
import { isFaulty, medianOf } from "../harness/median.ts";
import { positive, selectPeer } from "../harness/options.ts";
import { asBuilt, brokerEnvironment, flashmqPeer, type Peer } from "../peers.ts";
import { selectWorkloads } from "../harness/select-workloads.ts";
import { threadTimes } from "../harness/thread-times.ts";

const usage = `node bench/cluster/layouts.ts [options]

Runs a load at several rates, and prints a line of JSON for each layout and rate. The layouts alternate, and each figure
is the median of the runs. Totals include all nodes and etcd members.

  --layouts LIST     single, shards, local (three nodes, all clients on one) and spread (subscribers on another);
                     nats-local and nats-spread, if nats-server is in the PATH; flashmq-single and flashmq-threads,
                     if flashmq is in the PATH (default: all)
  --rates LIST       messages per second (default 5,500,5000)
  --seconds N        measured time, which follows a warm-up of the same length (default 15)
  --repeat N         runs of each layout and rate (default 3)
  --workload NAME    a workload of npm run bench that has a fixed rate (default retained-500)
  --checkout FOLDER  measures the build of another checkout
`;

const { values } = parseArgs({
  options: {
    layouts: { type: "string" },
    rates: { type: "string", default: "5,500,5000" },
    seconds: { type: "string", default: "15" },
    repeat: { type: "string", default: "3" },
    workload: { type: "string", default: "retained-500" },
    checkout: { type: "string", default: join(import.meta.dirname, "../..") },
    help: { type: "boolean", default: false },
  },
});
const [checkout, seconds] = [resolve(values.checkout), positive(values.seconds, "seconds")];
const [workload] = selectWorkloads(values.workload);

/** NATS opens its MQTT port before JetStream has a leader, which can take nine seconds. */
const electionMilliseconds = 10_000;

type Clients = "local" | "spread";

/** The processes of a layout by name, and the generator's options for their ports. */
interface Layout {
  readonly pids: Readonly<Record<string, number>>;
  readonly ports: Readonly<Record<string, number>>;
  readonly options?: Readonly<Record<string, number>>;
}

function onPath(program: string): string | undefined {
  const folders = (brokerEnvironment["PATH"] ?? "").split(delimiter);
  return folders.map((folder) => join(folder, program)).find((path) => existsSync(path));
}

function startOnAllCores(peer: Peer, stack: AsyncDisposableStack): Promise<BrokerProcess> {
  return startBroker(peer, { onAllCores: true }).then((broker) => stack.adopt(broker, () => broker.stop()));
}

async function startThreads(peer: Peer, count: number, stack: AsyncDisposableStack): Promise<Layout> {
  const config = peer.withThreads?.(peer.config, count) ?? peer.config;
  const { pid, port } = await startOnAllCores({ ...peer, config }, stack);
  return { pids: { broker: pid }, ports: { port } };
}

/** Three NATS servers, each with a replica of every stream. */
async function startNats(clients: Clients, stack: AsyncDisposableStack): Promise<Layout> {
  const peer = selectPeer("nats");
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const routes = JSON.stringify(addresses.map((address) => `nats://${address}`));
  const servers: BrokerProcess[] = [];
  for (const [index, address] of addresses.entries()) {
    const config = `server_name: bench-${index}
listen: "127.0.0.1:-1"
jetstream { store_dir: "{data}" }
mqtt { listen: "127.0.0.1:{port}", stream_replicas: 3 }
cluster { name: bench, listen: "${address}", routes: ${routes} }
`;
    servers.push(await startOnAllCores({ ...peer, config }, stack));
  }
  await pause(electionMilliseconds);
  // The first client of a server creates the streams, and concurrent clients would fail meanwhile.
  for (const { port } of servers)
    await runGenerator({ workload: "flow", options: { port, rate: 5, warmup: 0, milliseconds: 200, awake: 0 } });
  const pids = Object.fromEntries(servers.map(({ pid }, index) => [`nats ${index}`, pid]));
  return { pids, ports: portsOf(clients, servers), options: { serial: 1 } };
}

function portsOf(clients: Clients, servers: readonly { readonly port: number }[]): Layout["ports"] {
  const [port = 0, port2 = 0] = servers.map((server) => server.port);
  return clients === "local" ? { port } : { port, port2 };
}

async function startNodes(clients: Clients, stack: AsyncDisposableStack): Promise<Layout> {
  const folder = temporaryFolder("layouts");
  const options = { folder, logs: folder, leaseSeconds: 3, ownEtcd: true, asInstalled: true, startSeconds: 180 };
  const firstStart = (): { main: string } => ({ main: join(checkout, "bin/akasa.js") });
  const cluster = stack.use(await ClusterMachines.start(await loopbackMachines(3), { ...options, firstStart }));
  const endpoints = cluster.numbers.map((node) => cluster.endpointOf(node));
  const pids = (["node", "etcd"] as const).flatMap((program) =>
    cluster.numbers.map((node) => [`${program} ${node}`, cluster.pidOf(node, program)] as const),
  );
  return { pids: Object.fromEntries(pids), ports: portsOf(clients, endpoints) };
}

/** Adds up a field of a file in /proc for the processes whose names start with `prefix`. */
function sumOfField({ pids }: Layout, file: string, field: string, prefix = ""): number {
  const read = (pid: number): number =>
    Number(new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(readFileSync(`/proc/${pid}/${file}`, "utf8"))?.[1]);
  return Object.entries(pids).reduce((sum, [name, pid]) => sum + (name.startsWith(prefix) ? read(pid) : 0), 0);
}

async function measure(layout: Layout, rate: number): Promise<Measurement> {
  const microseconds = new Map<string, number>();
  const totals = { writtenBytes: 0, residentKilobytes: 0, etcdKilobytes: 0, anonymousKilobytes: 0, wakeUps: 0 };
  const onMark = (mark: "begin" | "end"): void => {
    const sign = mark === "begin" ? -1 : 1;
    totals.writtenBytes += sign * sumOfField(layout, "io", "write_bytes");
    totals.residentKilobytes = sumOfField(layout, "status", "VmRSS");
    totals.etcdKilobytes = sumOfField(layout, "status", "VmRSS", "etcd");
    totals.anonymousKilobytes = sumOfField(layout, "status", "RssAnon");
    for (const [program, pid] of Object.entries(layout.pids)) {
      for (const thread of threadTimes(pid).values()) {
        totals.wakeUps += sign * thread.wakeUps;
        const name = program.startsWith("etcd") ? program : `${program} ${thread.name}`;
        microseconds.set(name, (microseconds.get(name) ?? 0) + sign * thread.microseconds);
      }
    }
  };
  const times = { milliseconds: seconds * 1000, warmup: seconds * 1000 };
  const options = { ...workload?.options, ...layout.ports, ...layout.options, ...times, rate, awake: 0 };
  const result = await runGenerator({ workload: workload?.generator ?? "", options, onMark });
  if (isFaulty(result)) throw new Error("messages were lost, duplicated or reordered");
  const percentOf = (time: number): number => Math.round(time / seconds / 1000) / 10;
  const threads = [...microseconds].map(([name, time]) => [`${name} %`, percentOf(time)] as const);
  return {
    cpuPercent: percentOf([...microseconds.values()].reduce((sum, time) => sum + time)),
    residentMB: Math.round(totals.residentKilobytes / 1000),
    etcdResidentMB: Math.round(totals.etcdKilobytes / 1000),
    anonymousMB: Math.round(totals.anonymousKilobytes / 1000),
    wakeUpsPerSecond: Math.round(totals.wakeUps / seconds),
    writtenKBPerSecond: Math.round(totals.writtenBytes / seconds / 1000),
    ...Object.fromEntries(
      ["delivered", "latency_p50_us", "latency_p99_us"].map((key) => [key, result[key] ?? Number.NaN]),
    ),
    ...Object.fromEntries(threads.filter(([, percent]) => percent > 0)),
  };
}

const akasa = asBuilt(selectPeer(`akasa@${checkout}`));
const [nats, flashmq] = [onPath("nats-server"), onPath("flashmq")];

/** Each function returns null if its program is not installed. */
const layouts: Readonly<Record<string, (stack: AsyncDisposableStack) => Promise<Layout> | null>> = {
  single: (stack) => startThreads(akasa, 1, stack),
  shards: (stack) => startThreads(akasa, 2, stack),
  local: (stack) => startNodes("local", stack),
  spread: (stack) => startNodes("spread", stack),
  "nats-local": (stack) => (nats === undefined ? null : startNats("local", stack)),
  "nats-spread": (stack) => (nats === undefined ? null : startNats("spread", stack)),
  "flashmq-single": (stack) => (flashmq === undefined ? null : startThreads(flashmqPeer(flashmq), 1, stack)),
  "flashmq-threads": (stack) => (flashmq === undefined ? null : startThreads(flashmqPeer(flashmq), 2, stack)),
};

function print(fields: object): void {
  process.stdout.write(`${JSON.stringify(fields)}\n`);
}

/** Each run has new servers, because the retained messages of an earlier run would break its sequence checks. */
async function run(name: string, rate: number): Promise<Measurement | null> {
  await using stack = new AsyncDisposableStack();
  try {
    const layout = await layouts[name]?.(stack);
    if (layout === undefined) throw new Error("this is not a layout; see --help");
    if (layout !== null) return await measure(layout, rate);
    print({ layout: name, rate, skipped: "its program is not in the PATH" });
  } catch (error) {
    print({ layout: name, rate, error: String(error) });
    process.exitCode = 1;
  }
  return null;
}

async function compareAt(rate: number, names: readonly string[]): Promise<void> {
  const runs = new Map(names.map((name): [string, Measurement[]] => [name, []]));
  for (let round = 0; round < positive(values.repeat, "repeat"); round++) {
    for (const [name, results] of runs) {
      const result = await run(name, rate);
      if (result === null) runs.delete(name);
      else results.push(result);
    }
  }
  for (const [layout, results] of runs) print({ layout, rate, ...medianOf(results) });
}

if (values.help) process.stdout.write(usage);
else {
  buildGenerator();
  const names = values.layouts?.split(",") ?? Object.keys(layouts);
  for (const rate of values.rates.split(",")) await compareAt(positive(rate, "rates"), names);
}
