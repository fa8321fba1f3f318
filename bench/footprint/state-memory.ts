import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type BrokerProcess, startBroker } from "../harness/broker-process.ts";
import { buildGenerator, type Measurement, runGenerator } from "../harness/generator.ts";
import { askHeap, collectGarbage, reporting } from "../harness/node-heap.ts";
import { positive, selectPeer } from "../harness/options.ts";
import { asBuilt, type Peer } from "../peers.ts";
import { memoryOf } from "../harness/process-memory.ts";
import { shortNumber } from "../reports/report.ts";

const usage = `node bench/footprint/state-memory.ts [options]

  Measures the memory of state that clients leave behind in a newly started broker:

  retained          800,000 retained QoS 1 messages of 64 bytes, on the topics retained/N/state
  sessions          200,000 offline sessions, each with two subscriptions to its own topics

  Prints the growth of resident memory per item, which includes the store's thread and caches. Then forces a garbage
  collection, and prints the growth of the main thread's live heap.

  --only LIST       the cases to run (default: both)
  --peers LIST      variants or other checkouts of Akasa, such as akasa@FOLDER (default akasa)
  --count N         another number of items
  --shards N        shards of the broker (default 1); the live heap does not include their threads
  --seconds N       idle time before the second sample (default 20)
`;

/** The options of the generator's workloads, by name. */
const loads: ReadonlyMap<string, Measurement> = new Map<string, Measurement>([
  ["retained", { count: 800_000, window: 1000 }],
  ["sessions", { count: 200_000, window: 256, subscribe: 2 }],
]);

const { values } = parseArgs({
  options: {
    only: { type: "string", default: [...loads.keys()].join(",") },
    peers: { type: "string", default: "akasa" },
    count: { type: "string" },
    shards: { type: "string", default: "1" },
    seconds: { type: "string", default: "20" },
    help: { type: "boolean", default: false },
  },
});

async function sample({ pid, child }: BrokerProcess): Promise<{ resident: number; heap: number }> {
  const resident = memoryOf(pid)["rss_bytes"] ?? 0;
  collectGarbage(child);
  return { resident, heap: (await askHeap(child)).used };
}

async function run(workload: string, peer: Peer): Promise<void> {
  const load = loads.get(workload);
  if (load === undefined) throw new Error(`no case ${workload}: there are ${[...loads.keys()].join(", ")}`);
  const count = positive(values.count ?? String(load["count"]), "count");
  // The default limits depend on the machine's memory.
  const limits = `max_retained_bytes: ${2000 * count}\nmax_retained_messages: ${2 * count}\n`;
  const shards = positive(values.shards, "shards");
  const config = peer.config + limits + (shards > 1 ? `shards: ${shards}\n` : "");
  const broker = await startBroker(reporting({ ...asBuilt(peer), config }), { withMessages: true, onAllCores: true });
  try {
    const before = await sample(broker);
    await runGenerator({ workload, options: { ...load, count, port: broker.port } });
    await pause(positive(values.seconds, "seconds") * 1000);
    const after = await sample(broker);
    const each = (kind: keyof typeof after): string => shortNumber((after[kind] - before[kind]) / count);
    process.stdout.write(`${workload}, ${peer.name}: ${each("resident")} B resident, ${each("heap")} B of live heap\n`);
  } finally {
    await broker.stop();
  }
}

// exit() also stops the broker.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));

if (values.help) {
  process.stdout.write(usage);
} else {
  buildGenerator();
  for (const name of values.only.split(","))
    for (const peer of values.peers.split(",")) await run(name, selectPeer(peer));
}
