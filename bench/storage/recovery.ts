// Compares the start, the idle memory and the recovery after a kill with another checkout.
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { startBroker } from "../harness/broker-process.ts";
import { compare } from "../harness/comparison.ts";
import { buildGenerator, runGenerator } from "../harness/generator.ts";
import { median } from "../harness/median.ts";
import { asInstalled, type Peer, peers } from "../peers.ts";
import { memoryOf } from "../harness/process-memory.ts";

const usage = `node bench/storage/recovery.ts --beside FOLDER [options]

  Each version fills a data directory and is killed. Both then start alternately on fresh copies of their directories.
  Reports the time until the broker listens, and its memory a second later. Run \`npm ci\` in both checkouts first.

  --beside FOLDER   the other checkout
  --repeat N        starts of each version (default 7)
`;

interface Contents {
  readonly workload: string;
  readonly options: Readonly<Record<string, number>>;
}

interface Start {
  readonly milliseconds: number;
  readonly megabytes: number;
}

const cases: Readonly<Record<string, Contents | null>> = {
  empty: null,
  "100,000 sessions": { workload: "sessions", options: { count: 100_000, window: 64 } },
  "500,000 messages": {
    workload: "durable-write",
    options: { subscribers: 1000, payload: 200, publishers: 256, count: 500_000 },
  },
};

async function fillAndKill(peer: Peer, dataFolder: string, contents: Contents | null): Promise<void> {
  const broker = await startBroker(peer, { dataFolder, onAllCores: true });
  try {
    const { port, pid, child } = broker;
    if (contents !== null) await runGenerator({ ...contents, options: { ...contents.options, port, broker: pid } });
    child.kill("SIGKILL");
    await once(child, "exit");
  } finally {
    await broker.stop();
  }
}

async function startOnCopy(peer: Peer, original: string): Promise<Start> {
  const dataFolder = `${original}-copy`;
  cpSync(original, dataFolder, { recursive: true });
  // Otherwise the broker's first fsync would wait for the copy.
  execFileSync("sync", ["--file-system", dataFolder]);
  const began = performance.now();
  const broker = await startBroker(peer, { dataFolder, onAllCores: true });
  const milliseconds = performance.now() - began;
  await pause(1000);
  const megabytes = (memoryOf(broker.pid)["rss_bytes"] ?? 0) / 1e6;
  await broker.stop();
  rmSync(dataFolder, { recursive: true });
  return { milliseconds, megabytes };
}

/** Returns the starts of each version. */
async function measure(versions: readonly Peer[], contents: Contents | null, repeat: number): Promise<Start[][]> {
  const folder = mkdtempSync(join(tmpdir(), "akasa-recovery-"));
  const runs = versions.map((peer, index) => ({ peer, data: join(folder, String(index)), starts: [] as Start[] }));
  try {
    for (const { peer, data } of runs) await fillAndKill(peer, data, contents);
    // A first start fills the compile cache.
    for (const { peer, data } of runs) await startOnCopy(peer, data);
    for (let round = 0; round < repeat; round++) {
      for (const { peer, data, starts } of runs) starts.push(await startOnCopy(peer, data));
    }
    return runs.map(({ starts }) => starts);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function describe(results: readonly Start[][], unit: keyof Start): string {
  const [own = [], other = []] = results.map((starts) => starts.map((start) => start[unit]));
  const { ratio = NaN, low = NaN, high = NaN } = compare(own, other) ?? {};
  const medians = `${median(own).toFixed(0)} and ${median(other).toFixed(0)} ${unit}`;
  return `${medians}, ratio ${ratio.toFixed(2)} (${low.toFixed(2)} to ${high.toFixed(2)})`;
}

const { values } = parseArgs({
  options: { beside: { type: "string" }, repeat: { type: "string", default: "7" }, help: { type: "boolean" } },
});
if (values.help === true || values.beside === undefined) {
  process.stdout.write(usage);
} else {
  buildGenerator();
  const akasa = peers.get("akasa") as Peer;
  const versions = [asInstalled(akasa), asInstalled(akasa, resolve(values.beside))];
  for (const [name, contents] of Object.entries(cases)) {
    const results = await measure(versions, contents, Number(values.repeat));
    process.stdout.write(`${name.padEnd(18)}${describe(results, "milliseconds")}; ${describe(results, "megabytes")}\n`);
  }
}
