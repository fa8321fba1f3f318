import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import {
  ClusterMachines,
  leadingMachine,
  loopbackMachines,
  type MachineProgram,
} from "../../test/kit/cluster-machines.ts";
import { RawClient, type Target } from "../../test/kit/raw-client.ts";
import { startBroker } from "../harness/broker-process.ts";
import { compare, formatComparison } from "../harness/comparison.ts";
import { buildGenerator, type Measurement, runGenerator } from "../harness/generator.ts";
import { describeMachine } from "../harness/machine.ts";
import { median, medianOf } from "../harness/median.ts";
import { asInstalled, durableAkasa, peers } from "../peers.ts";
import { shortNumber } from "../reports/report.ts";
import { appendResult } from "../results.ts";

const usage = `node bench/cluster/cluster.ts [options]

  Three nodes, each with an etcd member, share this machine's cores with the load generator. Results are compared with
  a single node or with a baseline from the same run.

  durable       1000 publishers, spread over the nodes, send QoS 1 messages of 200 bytes to 1000 offline sessions,
                with one message in flight each: acknowledgements per second, compared with a single node
  crossing      like durable, but each session is on a different node than its publisher
  parts         like durable, with all clients on one node: CPU microseconds per message for that node, each other
                node and each etcd member
  serving       like parts, with all clients on a fourth, stateless node
  spread        like parts, with clients on all nodes and each session on another node than its publisher
  pairs         1000 QoS 0 publishers, each with a subscriber on another node: additional CPU time across all nodes,
                relative to a single node
  windows       like pairs, for 50 pairs with 32 messages in flight
  take-over     a connected client reconnects to another node: time until it is accepted, compared with the time to
                acknowledge one message
  leader        the etcd leader is killed: time without an acknowledgement
  death         a node with 10,000 sessions and its etcd member are killed: failover time for its clients
  leader-death  like death, but the etcd member is the leader

  --only LIST       the scenarios to run
  --repeat N        runs per case; the median is reported (default 1)
  --seconds N       measured time of a run (default 3)
  --shards N        shards on each node, and on the single node that it is compared with (default 1)
  --payload N       bytes per message in parts, serving and spread (default 200)
  --beside FOLDER   another checkout, with its packages installed: runs alternate, and each figure is compared
  --no-record       do not append to bench/results.ndjson
`;

interface Words {
  readonly only: readonly string[];
  readonly repeat: number;
  readonly seconds: number;
  readonly shards: number;
  readonly payload: number;
  readonly record: boolean;
  readonly beside: string | undefined;
}

/** The options that apply to each run. */
type Setup = Pick<Words, "seconds" | "shards" | "payload"> & { readonly checkout: string };

const sessions = 1000;
const nodes = 3;

/** A node as the test kit's client sees it. */
function targetOf(cluster: ClusterMachines, node: number): Target {
  return { ...cluster.endpointOf(node), adopt: () => {} };
}

/**
 * Milliseconds to wait until the nodes have started their standby thread for failover. They start it once, a few
 * seconds after startup, which could otherwise fall within the measurement.
 */
const settleMilliseconds = 6000;

async function withCluster<T>(
  { shards, checkout }: Setup,
  body: (cluster: ClusterMachines) => Promise<T>,
  count = nodes,
): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "akasa-cluster-"));
  try {
    const options = {
      folder,
      logs: join(folder, "logs"),
      leaseSeconds: 3,
      startSeconds: 240,
      asInstalled: true,
      firstStart: () => ({ main: resolve(checkout, "bin/akasa.js") }),
      ownEtcd: true,
      stores: nodes,
      settings: { shards },
    };
    await using cluster = await ClusterMachines.start(await loopbackMachines(count), options);
    await pause(settleMilliseconds);
    return await body(cluster);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function portsOf(cluster: ClusterMachines): Readonly<Record<string, number>> {
  const [port = 0, port2 = 0, port3 = 0] = cluster.numbers.map((node) => cluster.endpointOf(node).port);
  return { port, port2, port3 };
}

const durableLoad = { publishers: sessions, subscribers: sessions, payload: 200, count: 0, warmup: 2000 };

/** Acknowledged messages per second. */
async function writeDurable(options: Readonly<Record<string, number>>, seconds: number): Promise<number> {
  const given = { ...durableLoad, ...options, milliseconds: seconds * 1000 };
  const { delivered = 0, seconds: measured = 1 } = await runGenerator({ workload: "durable-write", options: given });
  return delivered / measured;
}

async function durable(setup: Setup, apart: number): Promise<Measurement> {
  const { seconds } = setup;
  const peer = asInstalled(durableAkasa(setup.shards), setup.checkout);
  const broker = await startBroker(peer, { onAllCores: true });
  let single = 0;
  try {
    single = await writeDurable({ port: broker.port }, seconds);
  } finally {
    await broker.stop();
  }
  const rate = await withCluster(setup, (cluster) => writeDurable({ ...portsOf(cluster), apart }, seconds));
  return { single, rate, ratio: rate / single };
}

/** In /proc/PID/stat. */
const ticksPerSecond = 100;

/** The CPU seconds that a process has used, including threads that have exited. */
function cpuSecondsOf(cluster: ClusterMachines, machine: number, program: MachineProgram): number {
  const text = readFileSync(`/proc/${cluster.pidOf(machine, program)}/stat`, "utf8");
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
}

function cpuSecondsOfNodes(cluster: ClusterMachines): number {
  return cluster.numbers.reduce((sum, machine) => sum + cpuSecondsOf(cluster, machine, "node"), 0);
}

/**
 * Measures the cost of a message published to the last node for a session on that node.
 * @param count the number of nodes; any node beyond the storage nodes is stateless
 * @param clients with `spread`, all nodes serve clients, and every message crosses nodes
 */
function parts(setup: Setup, count: number, clients: "together" | "spread" = "together"): Promise<Measurement> {
  const { seconds, payload } = setup;
  return withCluster(
    setup,
    async (cluster) => {
      const read = (): number[] => {
        const ofNodes = cluster.numbers.map((machine) => cpuSecondsOf(cluster, machine, "node"));
        return [...ofNodes, ...cluster.storing.map((machine) => cpuSecondsOf(cluster, machine, "etcd"))];
      };
      const marks: number[][] = [];
      const ports =
        clients === "spread" ? { ...portsOf(cluster), apart: 1 } : { port: cluster.endpointOf(count - 1).port };
      const { delivered = 0 } = await runGenerator({
        workload: "durable-write",
        options: { ...durableLoad, ...ports, payload, milliseconds: seconds * 1000 },
        onMark: () => void marks.push(read()),
      });
      const [before = [], after = []] = marks;
      const used = after.map((cpu, index) => ((cpu - (before[index] ?? 0)) * 1e6) / delivered);
      const [others, members] = [used.slice(0, count - 1), used.slice(count)];
      const ofNodes =
        clients === "spread"
          ? { node_us: meanOf(used.slice(0, count)) }
          : { serving_us: used[count - 1] ?? 0, applying_us: meanOf(others) };
      return { ...ofNodes, etcd_us: meanOf(members), etcd_most_us: Math.max(...members) };
    },
    count,
  );
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, each) => sum + each, 0) / values.length;
}

/** CPU time per message across all nodes, in microseconds. */
async function cpuPerMessage(cluster: ClusterMachines, options: Readonly<Record<string, number>>): Promise<number> {
  const marks: number[] = [];
  const onMark = (): void => void marks.push(cpuSecondsOfNodes(cluster));
  const { delivered = 0, lost = 0 } = await runGenerator({ workload: "flow", options, onMark });
  if (lost > 0) throw new Error(`${lost} messages were lost`);
  const [from = 0, to = 0] = marks;
  return ((to - from) * 1e6) / delivered;
}

function farther(setup: Setup, load: Readonly<Record<string, number>>): Promise<Measurement> {
  const { seconds } = setup;
  return withCluster(setup, async (cluster) => {
    const { port = 0, port2 = 0 } = portsOf(cluster);
    const options = { ...load, port, milliseconds: seconds * 1000, warmup: 2000 };
    const local = await cpuPerMessage(cluster, options);
    const crossed = await cpuPerMessage(cluster, { ...options, port2 });
    return { local_us: local, crossed_us: crossed, ratio: (crossed - local) / local };
  });
}

/** Creates an offline session, so that messages for it must be stored durably. */
async function leaveSession(cluster: ClusterMachines): Promise<void> {
  const client = await RawClient.connected(targetOf(cluster, 0), 4, { clientId: "away", cleanStart: false });
  await client.subscribe("safe/#", { qos: 1 });
  await client.disconnect();
}

const rounds = 100;

async function timed(work: () => Promise<unknown>): Promise<number> {
  const since = performance.now();
  await work();
  return performance.now() - since;
}

function takeOver(setup: Setup): Promise<Measurement> {
  return withCluster(setup, async (cluster) => {
    await leaveSession(cluster);
    const publishers = await Promise.all(
      cluster.numbers.map((node) => RawClient.connected(targetOf(cluster, node), 4)),
    );
    const commits: number[] = [];
    const moves: number[] = [];
    const session = { clientId: "mover", cleanStart: false };
    let last = await RawClient.connected(targetOf(cluster, 0), 4, session);
    await last.subscribe("mover/#", { qos: 1 });
    for (let round = 1; round <= rounds; round++) {
      const publisher = publishers[round % nodes] as RawClient;
      commits.push(await timed(() => publisher.publishAcked("safe/a", "x")));
      const next = await RawClient.open(targetOf(cluster, round % nodes), 4);
      moves.push(await timed(() => next.connect(session)));
      last.close();
      last = next;
    }
    const [commit_ms, move_ms] = [median(commits), median(moves)];
    return { commit_ms, move_ms, ratio: move_ms / commit_ms };
  });
}

/** How long a client keeps publishing after the event under test. */
const afterMilliseconds = 5000;

function leaderDies(setup: Setup): Promise<Measurement> {
  return withCluster(setup, async (cluster) => {
    await leaveSession(cluster);
    const end = { at: Infinity };
    const times: number[] = [];
    const publish = async (node: number): Promise<void> => {
      const client = await RawClient.connected(targetOf(cluster, node), 5);
      while (performance.now() < end.at) {
        const { reasonCode } = await client.publishAcked("safe/a", "x");
        if (reasonCode < 0x80) times.push(performance.now());
      }
      client.close();
    };
    const publishing = Promise.all(cluster.numbers.map(publish));
    await pause(1000);
    const leader = await leadingMachine(cluster);
    if (leader === null) throw new Error("no member of etcd leads");
    end.at = performance.now() + afterMilliseconds;
    await cluster.end(leader, "etcd");
    await publishing;
    const gaps = times.map((time, index) => time - (times[index - 1] ?? time));
    return { silent_ms: Math.max(...gaps) };
  });
}

/** The number of the node's clients that reconnect. */
const returning = 50;
/** The retry delay of a rejected client. Most real clients wait longer. */
const againMilliseconds = 20;

function nodeDies(setup: Setup, leads: boolean): Promise<Measurement> {
  return withCluster(setup, async (cluster) => {
    const dying = (((await leadingMachine(cluster)) ?? 0) + (leads ? 0 : 1)) % nodes;
    const { port } = cluster.endpointOf(dying);
    // 2000 more arrive first and are not counted.
    const load = { port, count: 8000, clean: 0, subscribe: 1, qos: 1, milliseconds: 100 };
    await runGenerator({ workload: "idle", options: load });
    const since = performance.now();
    await cluster.end(dying, "node");
    const back = Array.from({ length: returning }, async (_, index) => {
      for (;;) {
        const client = await RawClient.open(targetOf(cluster, (dying + 1 + (index % 2)) % nodes), 4);
        const connack = await client.connect({ clientId: `idle-${index * 100}`, cleanStart: false }).catch(() => null);
        client.close();
        if (connack?.reasonCode !== 0) {
          await pause(againMilliseconds);
          continue;
        }
        if (!connack.sessionPresent) throw new Error("a session is lost");
        return performance.now() - since;
      }
    });
    return { elsewhere_ms: Math.max(...(await Promise.all(back))) };
  });
}

const figures: Readonly<Record<string, (setup: Setup) => Promise<Measurement>>> = {
  durable: (setup) => durable(setup, 0),
  crossing: (setup) => durable(setup, 1),
  parts: (setup) => parts(setup, nodes),
  serving: (setup) => parts(setup, nodes + 1),
  spread: (setup) => parts(setup, nodes, "spread"),
  pairs: (setup) => farther(setup, { publishers: 1000, subscribers: 1000 }),
  windows: (setup) => farther(setup, { publishers: 50, subscribers: 50, window: 32 }),
  "take-over": takeOver,
  leader: leaderDies,
  death: (setup) => nodeDies(setup, false),
  "leader-death": (setup) => nodeDies(setup, true),
};

function readWords(): Words | null {
  const { values } = parseArgs({
    allowNegative: true,
    options: {
      only: { type: "string", default: Object.keys(figures).join(",") },
      repeat: { type: "string", default: "1" },
      seconds: { type: "string", default: "3" },
      shards: { type: "string", default: "1" },
      payload: { type: "string", default: String(durableLoad.payload) },
      beside: { type: "string" },
      record: { type: "boolean", default: true },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return null;
  const { only, repeat, seconds, record } = values;
  return {
    only: only.split(","),
    repeat: Number(repeat),
    seconds: Number(seconds),
    shards: Number(values.shards),
    payload: Number(values.payload),
    record,
    beside: values.beside,
  };
}

function printComparisons(own: readonly Measurement[], other: readonly Measurement[]): void {
  for (const [name, value] of Object.entries(medianOf(other))) {
    const valueOf = (measured: Measurement): number => measured[name] ?? Number.NaN;
    const comparison = compare(own.map(valueOf), other.map(valueOf));
    const ratio = comparison === null ? shortNumber(valueOf(medianOf(own)) / value) : formatComparison(comparison);
    process.stdout.write(`  ${name}: ${shortNumber(value)} in the other checkout; this / other: ${ratio}\n`);
  }
}

async function run({ only, repeat, seconds, shards, payload, record, beside }: Words): Promise<void> {
  for (const name of only) {
    const measure = figures[name];
    if (measure === undefined) throw new Error(`no figure ${name}: there are ${Object.keys(figures).join(", ")}`);
    const runs: Measurement[] = [];
    const otherRuns: Measurement[] = [];
    for (let round = 0; round < repeat; round++) {
      runs.push(await measure({ seconds, shards, payload, checkout: join(import.meta.dirname, "../..") }));
      if (beside !== undefined) otherRuns.push(await measure({ seconds, shards, payload, checkout: resolve(beside) }));
    }
    const measured = medianOf(runs);
    const told = Object.entries(measured).map(([what, value]) => `${what} ${shortNumber(value)}`);
    process.stdout.write(`${name.padEnd(14)}${told.join("; ")}\n`);
    printComparisons(runs, otherRuns);
    if (!record) continue;
    const about = {
      workload: payload === durableLoad.payload ? `cluster-${name}` : `cluster-${name}-${payload}`,
      peer: shards === 1 ? "akasa" : `akasa-shards-${shards}`,
      version: peers.get("akasa")?.version() ?? "",
    };
    const ratio = measured["ratio"] ?? null;
    const date = new Date().toISOString();
    appendResult({ date, ...describeMachine(), ...about, unit: "message", repeat, seconds, ratio, median: measured });
  }
}

// exit() also stops the child processes.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));

const words = readWords();
if (words === null) {
  process.stdout.write(usage);
} else {
  buildGenerator();
  await run(words);
}
