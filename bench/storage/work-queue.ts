import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { parseArgs } from "node:util";
import { freePort, startBroker } from "../harness/broker-process.ts";
import { compare, formatComparison } from "../harness/comparison.ts";
import { buildGenerator, type Measurement } from "../harness/generator.ts";
import { describeMachine } from "../harness/machine.ts";
import { measure } from "../harness/measure.ts";
import { isFaulty, medianOf } from "../harness/median.ts";
import { positive } from "../harness/options.ts";
import { asBuilt, durableAkasa, type Peer } from "../peers.ts";
import { formatOutcomes } from "../reports/report.ts";
import { appendResult } from "../results.ts";
import type { Workload } from "../harness/workload.ts";

const usage = `node bench/storage/work-queue.ts [options]

  Measures the CPU time per job of a queue in Akasa and of a quorum queue on one RabbitMQ node, in alternating runs.
  Ten publishers have 32 confirmed jobs of 200 bytes in flight each. Ten workers acknowledge each job manually.
  Needs Debian's rabbitmq-server and librabbitmq-dev. RabbitMQ and epmd run on loopback, in temporary folders.

  --repeat N        runs per broker; the median is reported (default 5)
  --seconds N       measured time of one run (default 3)
  --no-record       do not append to bench/results.ndjson
`;

const workload: Workload = {
  name: "work-queue",
  title: "10 publishers with 32 jobs of 200 bytes in flight, 10 workers",
  generator: "flow",
  options: { publishers: 10, subscribers: 10, window: 32, payload: 200, qos: 1, shared: 1, queue: 1 },
  protocol: 4,
  unit: "message",
  byDefault: false,
};

/** The command on the PATH is a wrapper, which switches to the system's user and data directory. */
const rabbitmqServer = "/usr/lib/rabbitmq/bin/rabbitmq-server";

const epmd: Peer = {
  name: "epmd",
  command: ["epmd", "-address", "127.0.0.1", "-port", "{port}"],
  config: "",
  protocols: [],
  version: () => "",
};

function rabbitmq(epmdPort: number, distributionPort: number): Peer {
  const environment = [
    "HOME={folder}",
    "ERL_CRASH_DUMP={folder}/crash.dump",
    "ERL_EPMD_ADDRESS=127.0.0.1",
    `ERL_EPMD_PORT=${epmdPort}`,
    // Schedulers that spin while they wait for work would add CPU time.
    "ERL_FLAGS=+sbwt none +sbwtdcpu none +sbwtdio none -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
    "RABBITMQ_NODENAME=bench@localhost",
    "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1",
    "RABBITMQ_NODE_PORT={port}",
    `RABBITMQ_DIST_PORT=${distributionPort}`,
    "RABBITMQ_MNESIA_BASE={data}",
    "RABBITMQ_LOG_BASE={folder}",
    // These files do not exist, so the defaults apply instead of the system's configuration.
    "RABBITMQ_CONF_ENV_FILE={folder}/rabbitmq-env.conf",
    "RABBITMQ_CONFIG_FILE={folder}/rabbitmq",
    "RABBITMQ_CONFIG_FILES={folder}/conf.d",
    "RABBITMQ_ADVANCED_CONFIG_FILE={folder}/advanced.config",
    "RABBITMQ_ENABLED_PLUGINS_FILE={folder}/enabled_plugins",
    // The script then execs the Erlang VM. Otherwise the shell's CPU time would be measured.
    "RUNNING_UNDER_SYSTEMD=true",
  ];
  const query = ["--show", "--showformat=${source:Upstream-Version}", "rabbitmq-server"];
  return {
    name: "rabbitmq",
    command: ["env", ...environment, rabbitmqServer],
    config: "",
    protocols: [],
    version: () => execFileSync("dpkg-query", query, { encoding: "utf8" }),
  };
}

async function run(other: Peer, options: { repeat: number; seconds: number; record: boolean }): Promise<void> {
  const { repeat, seconds, record } = options;
  const plain = asBuilt(durableAkasa(1));
  const own = { ...plain, config: `${plain.config}queues: { jobs: { filter: 'bench/flow/#' } }\n` };
  const runs = new Map<Peer, Measurement[]>([own, other].map((peer) => [peer, []]));
  for (let round = 0; round < repeat; round++) {
    runs.get(own)?.push(await measure(workload, own, seconds));
    runs.get(other)?.push(await measure({ ...workload, generator: "amqp-queue" }, other, seconds));
  }
  const outcomes = [...runs].map(([peer, measured]) => ({
    peer: peer.name,
    version: peer.version(),
    failure: undefined,
    median: medianOf(measured),
    cpu: measured.map((one) => one["cpu_us"] ?? Number.NaN),
  }));
  const [first, second] = outcomes;
  const table = formatOutcomes(outcomes, ({ median }) => Number(median?.["cpu_us"]) / Number(second?.median["cpu_us"]));
  process.stdout.write(`${workload.title}; CPU per job; RabbitMQ ${second?.version}\n${table}\n`);
  const comparison = compare(first?.cpu ?? [], second?.cpu ?? []);
  if (comparison !== null) process.stdout.write(`  akasa / rabbitmq: ${formatComparison(comparison)}\n`);
  for (const { peer, version, median } of outcomes) {
    if (isFaulty(median)) process.exitCode = 1;
    const about = { workload: workload.name, peer, version, unit: workload.unit, repeat, seconds, ratio: null };
    if (record) appendResult({ date: new Date().toISOString(), ...describeMachine(), ...about, median });
  }
}

// exit() also stops the child processes.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));

const { values } = parseArgs({
  allowNegative: true,
  options: {
    repeat: { type: "string", default: "5" },
    seconds: { type: "string", default: "3" },
    record: { type: "boolean", default: true },
    help: { type: "boolean", default: false },
  },
});
if (values.help) {
  process.stdout.write(usage);
} else {
  const [repeat, seconds] = [positive(values.repeat, "repeat"), positive(values.seconds, "seconds")];
  if (!existsSync(rabbitmqServer)) throw new Error("no RabbitMQ: apt-get install rabbitmq-server librabbitmq-dev");
  buildGenerator();
  const portMapper = await startBroker(epmd);
  try {
    await run(rabbitmq(portMapper.port, await freePort()), { repeat, seconds, record: values.record });
  } finally {
    await portMapper.stop();
  }
}
