import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { type BrokerProcess, startBroker } from "../harness/broker-process.ts";
import { buildGenerator, type Measurement, runGenerator } from "../harness/generator.ts";
import { medianOf } from "../harness/median.ts";
import { askHeap, reporting } from "../harness/node-heap.ts";
import { findPeer, type Peer, peerOver } from "../peers.ts";
import { shortNumber } from "../reports/report.ts";
import type { Carrier } from "../harness/workload.ts";

const usage = `node bench/footprint/memory.ts [options]

  Measures the memory used by an idle, connected client with one subscription:

  crowd             15,000 clients connect to a newly started broker
  tls               5,000 clients connect over TLS 1.3 to a broker that already has 1,000

  Prints the growth of resident memory per client, by kind. For Node.js brokers, also prints the growth of the V8
  heap: the young generation, the other spaces and the used size.

  --only NAME       one of the two
  --peers LIST      brokers of npm run bench (default akasa,mosquitto)
  --repeat N        runs per case; the median is reported (default 1)
  --seconds N       idle time before each sample (default 20, enough for Node.js brokers to release temporary memory)
`;

interface Crowd {
  readonly name: string;
  readonly count: number;
  readonly before: number;
  readonly carrier?: Carrier;
}

const crowds: readonly Crowd[] = [
  { name: "crowd", count: 15_000, before: 0 },
  { name: "tls", count: 5000, before: 1000, carrier: "tls" },
];

/** Resident memory of the broker by kind, in bytes. */
async function look({ pid, child }: BrokerProcess, isNode: boolean): Promise<Measurement> {
  const text = readFileSync(`/proc/${pid}/status`, "utf8");
  const bytes = (name: string): number => Number(new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(text)?.[1]) * 1024;
  const resident = { resident: bytes("VmRSS"), files: bytes("RssFile"), anonymous: bytes("RssAnon") };
  return isNode ? { ...resident, ...(await askHeap(child)) } : resident;
}

async function measure({ count, before, carrier }: Crowd, peer: Peer, seconds: number): Promise<Measurement> {
  const isNode = peer.command.includes("{node}");
  const broker = await startBroker(isNode ? reporting(peer) : peer, { withMessages: isNode });
  try {
    const looks: Promise<Measurement>[] = [];
    const about = { port: broker.port, broker: broker.pid, version: 4, carrier: carrier === "tls" ? 1 : 0 };
    await runGenerator({
      workload: "idle",
      options: { ...about, count, before, milliseconds: seconds * 1000 },
      onMark: () => looks.push(look(broker, isNode)),
    });
    const [from = {}, to = {}] = await Promise.all(looks);
    return Object.fromEntries(Object.keys(to).map((name) => [name, ((to[name] ?? 0) - (from[name] ?? 0)) / count]));
  } finally {
    await broker.stop();
  }
}

function tell(name: string, peer: string, growth: Measurement): void {
  const { resident, files, anonymous, young, old, used } = growth;
  const heap =
    young === undefined
      ? ""
      : `; heap: young ${shortNumber(young)}, old ${shortNumber(old)}, in use ${shortNumber(used)}`;
  const parts = `files ${shortNumber(files)}, anonymous ${shortNumber(anonymous)}${heap}`;
  process.stdout.write(`${name.padEnd(8)}${peer.padEnd(12)}${shortNumber(resident).padStart(8)} B each: ${parts}\n`);
}

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    peers: { type: "string", default: "akasa,mosquitto" },
    repeat: { type: "string", default: "1" },
    seconds: { type: "string", default: "20" },
    help: { type: "boolean", default: false },
  },
});
if (values.help) {
  process.stdout.write(usage);
} else {
  buildGenerator();
  for (const crowd of crowds.filter(({ name }) => values.only === undefined || values.only === name)) {
    for (const name of values.peers.split(",")) {
      const found = findPeer(name);
      const peer = found === undefined ? undefined : peerOver(found, crowd.carrier);
      if (peer === undefined) throw new Error(`no broker ${name} for ${crowd.name}`);
      const runs: Measurement[] = [];
      while (runs.length < Number(values.repeat)) runs.push(await measure(crowd, peer, Number(values.seconds)));
      tell(crowd.name, name, medianOf(runs));
    }
  }
}
