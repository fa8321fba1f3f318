import { parseArgs } from "node:util";
import { type BrokerProcess, startBroker } from "../harness/broker-process.ts";
import { buildGenerator, type GeneratorRun, type Measurement, runGenerator } from "../harness/generator.ts";
import { askPauses, forgetPauses, type LoopReport, tracingPauses } from "../harness/loop-pauses.ts";
import { describeMachine } from "../harness/machine.ts";
import { findPeer, type Peer } from "../peers.ts";
import { shortNumber } from "../reports/report.ts";
import { appendResult } from "../results.ts";

const usage = `node bench/publishing/tail.ts [options]

  Measures tail latency at low load: QoS 0, 500 client pairs and a fixed message rate. For Akasa, also reports the
  longest event loop pauses and the scheduling delay within them. Pauses are measured on a second broker, because the
  instrumentation adds latency.

  tail-start     right after startup, before JIT compilation
  tail-later     half a minute later
  tail-visits    while 100 clients per second connect and leave
  tail-sessions  with --sessions persistent sessions in memory

  --peers LIST      default akasa,mosquitto
  --rate N          messages per second (default 5000)
  --sessions N      default 100,000
  --seconds N       measured time of each (default 10)
  --no-pauses       skip the pause measurement
  --no-record       do not append to bench/results.ndjson

  Use an idle machine. Intervals with CPU steal time are excluded.
  \`node bench/plot.ts\` draws the results.
`;

const visitsPerSecond = 100;
const pairs = 500;
const shownPauses = 3;
const laterSeconds = 30;

interface TailOptions {
  readonly peers: readonly Peer[];
  readonly rate: number;
  readonly sessions: number;
  readonly seconds: number;
  readonly pauses: boolean;
  readonly record: boolean;
}

function readWords(): TailOptions | null {
  const { values } = parseArgs({
    allowNegative: true,
    options: {
      peers: { type: "string", default: "akasa,mosquitto" },
      rate: { type: "string", default: "5000" },
      sessions: { type: "string", default: "100000" },
      seconds: { type: "string", default: "10" },
      pauses: { type: "boolean", default: true },
      record: { type: "boolean", default: true },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return null;
  const found = values.peers.split(",").map((name) => {
    const peer = findPeer(name);
    if (peer === undefined) throw new Error(`no peer ${name}`);
    return peer;
  });
  const [rate, sessions, seconds] = [values.rate, values.sessions, values.seconds].map(Number) as [
    number,
    number,
    number,
  ];
  return { peers: found, rate, sessions, seconds, pauses: values.pauses, record: values.record };
}

/** Runs one generator workload against the broker. */
function generate(
  { port, pid }: BrokerProcess,
  workload: string,
  options: Readonly<Record<string, number>>,
  onMark?: GeneratorRun["onMark"],
): Promise<Measurement> {
  return runGenerator({ workload, options: { port, broker: pid, ...options }, ...(onMark && { onMark }) });
}

/** Messages at the fixed rate; they are measured after `warmup` seconds. */
type Load = (warmup?: number) => Promise<Measurement>;

interface Phase {
  readonly name: string;
  run(broker: BrokerProcess, load: Load, options: TailOptions): Promise<Measurement>;
}

const phases: readonly Phase[] = [
  { name: "tail-start", run: (_broker, load) => load() },
  { name: "tail-later", run: (_broker, load) => load(laterSeconds) },
  {
    name: "tail-visits",
    async run(broker, load, { seconds }) {
      // A little longer than the load, which connects its own clients first.
      const about = { window: 4, rate: visitsPerSecond, warmup: 0, milliseconds: seconds * 1000 + 1000 };
      const [measured] = await Promise.all([load(), generate(broker, "connect-storm", about)]);
      return measured;
    },
  },
  {
    name: "tail-sessions",
    async run(broker, load, { sessions }) {
      await generate(broker, "sessions", { count: sessions, subscribe: 0, window: 64 });
      return load();
    },
  },
];

function isTraced({ child }: BrokerProcess): boolean {
  return child.connected && child.spawnargs.some((word) => word.endsWith("loop-report.ts"));
}

function tell(phase: string, peer: string, measured: Measurement): void {
  const parts = ["p50", "p90", "p99", "p99_9", "p99_99", "max"].map(
    (name) => `${name.replace("_", ".")} ${shortNumber(measured[`latency_${name}_us`])}`,
  );
  const others = measured["others_cores"] ?? 0;
  const remark = others > 0.1 ? `; other processes used ${shortNumber(others)} cores` : "";
  process.stdout.write(`${phase.padEnd(15)}${peer.padEnd(11)}${parts.join(", ")} us${remark}\n`);
}

function tellPauses(phase: string, pauses: LoopReport): void {
  for (const { busy, worked, collected } of pauses.slice(0, shownPauses)) {
    const [whole, own, garbage] = [busy, worked, collected].map((time) => time.toFixed(1));
    process.stdout.write(`${phase.padEnd(15)}pause of ${whole} ms: ${own} worked, garbage collection ${garbage}\n`);
  }
}

/** Runs each phase on a new broker and returns the results, including pauses if the broker is instrumented. */
async function runPhases(
  peer: Peer,
  { rate, seconds, ...options }: TailOptions,
  done: (phase: Phase, measured: Measurement, pauses: LoopReport) => void,
): Promise<void> {
  const broker = await startBroker(peer, { withMessages: peer.command.includes("{node}") });
  const about = { publishers: pairs, subscribers: pairs, rate, milliseconds: seconds * 1000 };
  try {
    for (const phase of phases) {
      // Cover only the measurement period, not the time in which clients connect or disconnect.
      let pauses: Promise<LoopReport> = Promise.resolve([]);
      const onMark = (mark: "begin" | "end"): void => {
        if (!isTraced(broker)) return;
        if (mark === "begin") forgetPauses(broker.child);
        else pauses = askPauses(broker.child);
      };
      const flow: Load = (warmup = 0) => generate(broker, "flow", { ...about, warmup: warmup * 1000 }, onMark);
      const { broker_cpu_us: _, ...measured } = await phase.run(broker, flow, { rate, seconds, ...options });
      done(
        phase,
        measured,
        (await pauses).toSorted((one, other) => other.worked - one.worked),
      );
    }
  } finally {
    await broker.stop();
  }
}

async function measurePeer(peer: Peer, options: TailOptions): Promise<void> {
  const latencies = new Map<Phase, Measurement>();
  await runPhases(peer, options, (phase, measured) => {
    latencies.set(phase, measured);
    tell(phase.name, peer.name, measured);
  });
  const longest = new Map<Phase, number>();
  const traced = tracingPauses(peer);
  // Measure pauses on a separate broker, because the instrumentation multiplies the tail latency.
  if (options.pauses && peer.command.includes("{node}")) {
    await runPhases(traced, options, (phase, _measured, pauses) => {
      tellPauses(phase.name, pauses);
      longest.set(phase, pauses[0]?.worked ?? 0);
    });
  }
  if (!options.record) return;
  for (const [phase, measured] of latencies) {
    const what = { workload: phase.name, peer: peer.name, version: peer.version(), unit: "message" };
    const pause = longest.get(phase);
    appendResult({
      date: new Date().toISOString(),
      ...describeMachine(),
      ...what,
      repeat: 1,
      seconds: options.seconds,
      ratio: null,
      median: pause === undefined ? measured : { ...measured, own_pause_max_us: pause * 1000 },
    });
  }
}

const options = readWords();
if (options === null) {
  process.stdout.write(usage);
} else {
  buildGenerator();
  for (const peer of options.peers) await measurePeer(peer, options);
}
