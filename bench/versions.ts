import type { ChildProcess } from "node:child_process";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { type BrokerProcess, startBroker } from "./harness/broker-process.ts";
import { compare, formatComparison } from "./harness/comparison.ts";
import { buildGenerator } from "./harness/generator.ts";
import { loadBroker, warmupSeconds } from "./harness/measure.ts";
import { isFaulty } from "./harness/median.ts";
import { positive, selectPeer } from "./harness/options.ts";
import { asBuilt, type Peer, peerFor } from "./peers.ts";
import { selectWorkloads } from "./harness/select-workloads.ts";
import type { Workload } from "./harness/workload.ts";

const usage = `node bench/versions.ts --beside FOLDER [options]

  Compares the CPU time per message of this checkout's build with the build of another checkout. The speed of a shared
  machine changes within seconds, so both brokers run in the same seconds: at saturation they alternate every 125 ms,
  and at a fixed rate they share their core. Latencies and rates have no meaning here, and are not reported.

  --beside FOLDER   the other checkout, with its packages installed
  --workloads LIST  as for npm run bench (default: persistent,window-qos1); at a fixed rate, a workload must need less
                    than half a core
  --repeat N        pairs of runs, each with new brokers (default 10)
  --seconds N       measured time of each broker in a run (default 3)
`;

const sliceMilliseconds = 125;

/** Lets one group of processes run at a time, until the result is disposed. */
function alternate(groups: readonly (readonly ChildProcess[])[]): Disposable {
  const run = (isRunning: (index: number) => boolean): void => {
    for (const [index, group] of groups.entries())
      for (const child of group) child.kill(isRunning(index) ? "SIGCONT" : "SIGSTOP");
  };
  let slice = 0;
  const next = (): void => {
    const current = slice++ % groups.length;
    run((index) => index === current);
  };
  const timer = setInterval(next, sliceMilliseconds);
  return {
    [Symbol.dispose]() {
      clearInterval(timer);
      run(() => true);
    },
  };
}

/** Returns the CPU time per message of each peer, from one shared run. */
async function runTogether(workload: Workload, peers: readonly Peer[], seconds: number): Promise<number[]> {
  await using stack = new AsyncDisposableStack();
  const brokers: BrokerProcess[] = [];
  for (const peer of peers) {
    const started = await startBroker(peer, { onAllCores: peer.onAllCores === true });
    brokers.push(stack.adopt(started, (broker) => broker.stop()));
  }
  const groups = brokers.map(({ child }) => [child]);
  const isSaturated = workload.options["rate"] === undefined;
  if (isSaturated) stack.use(alternate(groups));
  // The generator's times include the slices of the other brokers.
  const scale = isSaturated ? peers.length * 1000 : 1000;
  const options = { milliseconds: seconds * scale, warmup: warmupSeconds * scale, ...workload.options };
  const results = await Promise.all(
    brokers.map((broker, index) => loadBroker(broker, workload, options, (child) => void groups[index]?.push(child))),
  );
  if (results.some(isFaulty)) throw new Error(`${workload.name}: messages were lost, duplicated or reordered`);
  return results.map((result) => result["cpu_us"] ?? Number.NaN);
}

const { values } = parseArgs({
  options: {
    beside: { type: "string" },
    workloads: { type: "string", default: "persistent,window-qos1" },
    repeat: { type: "string", default: "10" },
    seconds: { type: "string", default: "3" },
    help: { type: "boolean", default: false },
  },
});
// exit() also stops the brokers and generators, even while they are suspended.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));
if (values.help || values.beside === undefined) {
  process.stdout.write(usage);
} else {
  buildGenerator();
  const versions = ["akasa", `akasa@${resolve(values.beside)}`].map((name) => asBuilt(selectPeer(name)));
  const [repeat, seconds] = [positive(values.repeat, "repeat"), positive(values.seconds, "seconds")];
  for (const workload of selectWorkloads(values.workloads)) {
    const peers = versions.flatMap((peer) => peerFor(peer, workload) ?? []);
    const own: number[] = [];
    const other: number[] = [];
    for (let round = 0; round < Math.max(2, repeat); round++) {
      // The broker that is served first may have an advantage.
      const isSwapped = round % 2 === 1;
      const times = await runTogether(workload, isSwapped ? peers.toReversed() : peers, seconds);
      const [first = Number.NaN, second = Number.NaN] = isSwapped ? times.toReversed() : times;
      own.push(first);
      other.push(second);
    }
    const comparison = compare(own, other);
    if (comparison !== null) process.stdout.write(`${workload.name.padEnd(20)}${formatComparison(comparison)}\n`);
  }
}
