import { parseArgs } from "node:util";
import { startBroker } from "./harness/broker-process.ts";
import { buildGenerator, type Measurement, runGenerator } from "./harness/generator.ts";
import { carrierOf } from "./harness/measure.ts";
import { isFaulty, medianOf } from "./harness/median.ts";
import { positive, selectPeer } from "./harness/options.ts";
import { asBuilt, type Peer, peerFor, preloading } from "./peers.ts";
import { memoryOf } from "./harness/process-memory.ts";
import { markdownTable } from "./reports/readme-table.ts";
import { shortNumber } from "./reports/report.ts";
import { selectWorkloads } from "./harness/select-workloads.ts";
import { type ThreadTime, threadTimes } from "./harness/thread-times.ts";
import type { Workload } from "./harness/workload.ts";

const usage = `node bench/threads.ts [options]

  Measures the CPU microseconds of each thread per durable message. The busiest thread that all shards share limits
  the speedup, however many cores there are. Threads with the same name are added up:

  main              the store's writer; with one shard, also the shard
  shard             serves clients
  checkpoint        writes the store's database
  libuv-worker      file writes and fsync
  V8Worker          garbage collection and JIT compilation

  --shards LIST     numbers of shards (default 1,2,4,8)
  --workloads LIST  message workloads of npm run bench (default persistent-30ms,retained-30ms)
  --peer NAME       a variant or another checkout, such as akasa@FOLDER (default akasa)
  --repeat N        runs per case; the median is reported (default 3)
  --seconds N       measured time of one run (default 2)
  --warmup N        seconds before the measured time (default: 2, plus 1 per shard, since each shard compiles its code)
`;

async function measureThreads(peer: Peer, workload: Workload, load: Workload["options"]): Promise<Measurement> {
  const broker = await startBroker(preloading(asBuilt(peer), "thread-names.ts"), { onAllCores: true });
  try {
    const marks: Map<string, ThreadTime>[] = [];
    const measured = await runGenerator({
      workload: workload.generator,
      options: { ...load, port: broker.port, broker: broker.pid, carrier: carrierOf(workload) },
      onMark: () => void marks.push(threadTimes(broker.pid)),
    });
    const { delivered = 0, seconds = 1, broker_cpu_us: total = 0 } = measured;
    if (delivered === 0 || isFaulty(measured))
      throw new Error(`messages were lost, duplicated or reordered: ${JSON.stringify(measured)}`);
    const costs: Record<string, number> = { "messages per second": delivered / seconds, process: total / delivered };
    const [before, after = []] = marks;
    for (const [id, { name, microseconds }] of after) {
      const cost = (microseconds - (before?.get(id)?.microseconds ?? 0)) / delivered;
      if (cost > 0) costs[name] = (costs[name] ?? 0) + cost;
      if (name === "shard") costs["busiest shard"] = Math.max(costs["busiest shard"] ?? 0, cost);
    }
    return { ...costs, "RSS, MB": (memoryOf(broker.pid)["rss_bytes"] ?? 0) / 1e6 };
  } finally {
    await broker.stop();
  }
}

const { values } = parseArgs({
  options: {
    shards: { type: "string", default: "1,2,4,8" },
    workloads: { type: "string", default: "persistent-30ms,retained-30ms" },
    peer: { type: "string", default: "akasa" },
    repeat: { type: "string", default: "3" },
    seconds: { type: "string", default: "2" },
    warmup: { type: "string" },
    help: { type: "boolean", default: false },
  },
});

async function run(workload: Workload): Promise<void> {
  const runs = new Map<number, Measurement[]>(values.shards.split(",").map((text) => [positive(text, "shards"), []]));
  const milliseconds = positive(values.seconds, "seconds") * 1000;
  for (let round = 0; round < positive(values.repeat, "repeat"); round++) {
    for (const [threads, measured] of runs) {
      const peer = peerFor(selectPeer(values.peer), { ...workload, threads });
      if (peer === undefined || workload.unit !== "message")
        throw new Error(`${workload.name} is not a message workload that ${values.peer} supports`);
      const warmup = (values.warmup === undefined ? 2 + threads : positive(values.warmup, "warmup")) * 1000;
      const load = { ...workload.options, version: workload.protocol, milliseconds, warmup };
      measured.push(await measureThreads(peer, workload, load));
    }
  }
  const medians = [...runs.values()].map(medianOf);
  const names = [...new Set(medians.flatMap((median) => Object.keys(median)))];
  const rows = names.map((name) => [name, ...medians.map((median) => shortNumber(median[name]))]);
  const table = markdownTable(["Shards", ...[...runs.keys()].map(String)], rows);
  process.stdout.write(`${workload.name}: CPU µs per message\n\n${table}\n`);
}

// exit() also stops the broker.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));

if (values.help) {
  process.stdout.write(usage);
} else {
  buildGenerator();
  for (const workload of selectWorkloads(values.workloads)) await run(workload);
}
