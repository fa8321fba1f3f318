// Times each feature through each interface, on a small and on a large input.
import { parseArgs } from "node:util";
import { DashboardBrowser } from "../../test/kit/dashboard-page.ts";
import { costsOf } from "../harness/job.ts";
import { median } from "../harness/median.ts";
import { asBuilt, findPeer, type Peer } from "../peers.ts";
import { apiJobs, cliJobs } from "./admin-jobs.ts";
import { dashboardJobs } from "./dashboard-jobs.ts";
import { embeddedJobs } from "./embedded-jobs.ts";
import { mqttJobs } from "./mqtt-jobs.ts";
import { type FeatureJob, Site } from "./site.ts";

const usage = `node bench/features/features.ts [--sizes 200,20000] [--repeat 1] [--akasa akasa@FOLDER] [--only REGEX]

  Runs jobs through MQTT, the HTTP API, the dashboard, the command line and an embedded broker. A size is a
  number of messages, and a multiple of 100. Prints the medians of the elapsed time, and of the broker's CPU time and
  written bytes. mosquitto runs the jobs that it supports, in alternating runs. Run npm run build first.
  --only selects jobs by their printed names. Some jobs need the data of an earlier job.
`;

const { values } = parseArgs({
  options: {
    sizes: { type: "string", default: "200,20000" },
    repeat: { type: "string", default: "1" },
    akasa: { type: "string", default: "akasa" },
    only: { type: "string", default: "" },
    help: { type: "boolean", default: false },
  },
});

/** Milliseconds, milliseconds of CPU time, and kilobytes. */
type Costs = readonly [number, number, number];

async function runJobs(peer: Peer, jobs: readonly FeatureJob[], size: number): Promise<Map<string, Costs>> {
  await using site = await Site.start(peer);
  const results = new Map<string, Costs>();
  for (const { name, hasPeer, isEmbedded, prepare, run, finish } of jobs) {
    if (!site.isAkasa && hasPeer !== true) continue;
    await prepare?.(site, size);
    const costs = await costsOf([isEmbedded === true ? process.pid : site.broker.pid], () =>
      run(site, size).then(() => 1),
    );
    const { seconds = 0, broker_cpu_us: cpu = 0, written_bytes_per_message: bytes = 0 } = costs;
    results.set(name, [seconds * 1000, cpu / 1000, bytes / 1000]);
    await finish?.();
    await site.endClients();
  }
  return results;
}

function cells(runs: readonly Map<string, Costs>[], name: string, count: number): string {
  const cell = (_: unknown, at: number): string =>
    median(runs.map((run) => run.get(name)?.[at] ?? 0))
      .toFixed(0)
      .padStart(9);
  return runs[0]?.has(name) === true ? Array.from({ length: count }, cell).join("") : "";
}

async function measure(): Promise<void> {
  await using browser = new DashboardBrowser();
  const through = (kind: string, list: readonly FeatureJob[]): FeatureJob[] =>
    list.map((job) => ({ ...job, name: `${kind}: ${job.name}` }));
  const jobs = [
    ...through("mqtt", mqttJobs),
    ...through("api", apiJobs),
    ...through("cli", cliJobs),
    ...through("dashboard", dashboardJobs(browser)),
    ...through("embedded", embeddedJobs()),
  ].filter(({ name }) => new RegExp(values.only).test(name));
  const [akasa, mosquitto] = [findPeer(values.akasa), findPeer("mosquitto")];
  if (akasa === undefined || mosquitto === undefined) throw new Error(`--akasa: unknown peer ${values.akasa}`);
  for (const size of values.sizes.split(",").map(Number)) {
    const [own, other]: [Map<string, Costs>[], Map<string, Costs>[]] = [[], []];
    while (own.length < Number(values.repeat)) {
      own.push(await runJobs(asBuilt(akasa), jobs, size));
      other.push(await runJobs(mosquitto, jobs, size));
    }
    process.stdout.write(`${`size ${size}`.padEnd(52)}       ms   CPU ms       KB   mosquitto: ms, CPU ms\n`);
    for (const { name } of jobs)
      process.stdout.write(`${name.padEnd(52)}${cells(own, name, 3)}${cells(other, name, 2)}\n`);
  }
}

if (values.help) process.stdout.write(usage);
else await measure();
