// Compares the CPU time of a single broker, two shards and three nodes at ordinary loads.
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ClusterMachines, loopbackMachines } from "../test/kit/cluster-machines.ts";
import { temporaryFolder } from "../test/kit/temporary-folder.ts";
import { startBroker } from "./broker-process.ts";
import { buildGenerator, runGenerator } from "./generator.ts";
import { selectPeer } from "./options.ts";
import { asBuilt } from "./peers.ts";
import { selectWorkloads } from "./select-workloads.ts";
import { threadTimes } from "./thread-times.ts";

const usage = `node bench/layouts.ts [options]

Runs the load of retained-500 at several rates, and prints a line of JSON for each layout and rate. Each figure is the
sum of all nodes and etcd members.

  --layouts LIST     single, shards, local (three nodes, all clients on one) and spread (subscribers on another)
  --rates LIST       messages per second (default 5,500,5000)
  --seconds N        measured time, which follows a warm-up of the same length (default 15)
  --checkout FOLDER  measures the build of another checkout
`;

const { values } = parseArgs({
  options: {
    layouts: { type: "string", default: "single,shards,local,spread" },
    rates: { type: "string", default: "5,500,5000" },
    seconds: { type: "string", default: "15" },
    checkout: { type: "string", default: join(import.meta.dirname, "..") },
    help: { type: "boolean", default: false },
  },
});
const [checkout, seconds] = [resolve(values.checkout), Number(values.seconds)];

/** The processes of a layout by name, and the generator's options for their ports. */
interface Layout {
  readonly pids: Readonly<Record<string, number>>;
  readonly ports: Readonly<Record<string, number>>;
}

async function start(name: string, stack: AsyncDisposableStack): Promise<Layout> {
  if (name === "single" || name === "shards") {
    const peer = asBuilt(selectPeer(`akasa@${checkout}`));
    const command = ["env", `AKASA_SHARDS=${name === "single" ? 1 : 2}`, ...peer.command];
    const { pid, port } = stack.adopt(await startBroker({ ...peer, command }, { onAllCores: true }), (it) => it.stop());
    return { pids: { broker: pid }, ports: { port } };
  }
  if (name !== "local" && name !== "spread") throw new Error(`${name} is not a layout\n\n${usage}`);
  const folder = temporaryFolder("layouts");
  const options = { folder, logs: folder, leaseSeconds: 3, ownEtcd: true, asInstalled: true, startSeconds: 180 };
  const firstStart = (): { main: string } => ({ main: join(checkout, "bin/akasa.js") });
  const cluster = stack.use(await ClusterMachines.start(await loopbackMachines(3), { ...options, firstStart }));
  const [port = 0, port2 = 0] = cluster.numbers.map((node) => cluster.endpointOf(node).port);
  const pids = (["node", "etcd"] as const).flatMap((program) =>
    cluster.numbers.map((node) => [`${program} ${node}`, cluster.pidOf(node, program)] as const),
  );
  return { pids: Object.fromEntries(pids), ports: name === "local" ? { port } : { port, port2 } };
}

function sumOfField({ pids }: Layout, file: string, field: string): number {
  const read = (pid: number): number =>
    Number(new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(readFileSync(`/proc/${pid}/${file}`, "utf8"))?.[1]);
  return Object.values(pids).reduce((sum, pid) => sum + read(pid), 0);
}

async function measure(layout: Layout, rate: number): Promise<object> {
  const [workload] = selectWorkloads("retained-500");
  const microseconds = new Map<string, number>();
  const totals = { writtenBytes: 0, residentKilobytes: 0 };
  const onMark = (mark: "begin" | "end"): void => {
    const sign = mark === "begin" ? -1 : 1;
    totals.writtenBytes += sign * sumOfField(layout, "io", "write_bytes");
    totals.residentKilobytes = sumOfField(layout, "status", "VmRSS");
    for (const [program, pid] of Object.entries(layout.pids)) {
      for (const thread of threadTimes(pid).values()) {
        const name = program.startsWith("etcd") ? program : `${program} ${thread.name}`;
        microseconds.set(name, (microseconds.get(name) ?? 0) + sign * thread.microseconds);
      }
    }
  };
  const times = { milliseconds: seconds * 1000, warmup: seconds * 1000 };
  const options = { ...workload?.options, ...layout.ports, ...times, rate };
  const result = await runGenerator({ workload: workload?.generator ?? "", options, onMark });
  const percentOf = (time: number): number => Math.round(time / seconds / 1000) / 10;
  const threads = [...microseconds].map(([name, time]) => [name, percentOf(time)] as const);
  return {
    cpuPercent: percentOf([...microseconds.values()].reduce((sum, time) => sum + time)),
    residentMB: Math.round(totals.residentKilobytes / 1000),
    writtenKBPerSecond: Math.round(totals.writtenBytes / seconds / 1000),
    ...Object.fromEntries(["delivered", "lost", "latency_p50_us", "latency_p99_us"].map((key) => [key, result[key]])),
    threads: Object.fromEntries(threads.filter(([, percent]) => percent > 0)),
  };
}

if (values.help) process.stdout.write(usage);
else {
  buildGenerator();
  for (const name of values.layouts.split(",")) {
    await using stack = new AsyncDisposableStack();
    const layout = await start(name, stack);
    for (const rate of values.rates.split(",").map(Number))
      process.stdout.write(`${JSON.stringify({ layout: name, rate, ...(await measure(layout, rate)) })}\n`);
  }
}
