import { randomInt } from "node:crypto";
import { globSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { Worker } from "node:worker_threads";
import type { FuzzBudget } from "../test/kit/fuzz-run.ts";
import type { FuzzOrder } from "./fuzz-worker.ts";

const usage = `npm run fuzz -- [--seconds N | --fixed] [--seed S] [--threads N] [target...]

Runs the fuzz targets, one per core, for N seconds each (default 10) with seed S (default: a new seed per target).
Select targets by name or substring. By default, all targets run.
  --fixed       tries a fixed number of inputs per target, so that a seed gives the same result on every machine
  --threads N   runs N targets at a time
`;

const root = join(import.meta.dirname, "..");

/** Grace period in seconds after a target's time budget. In CI, the target competes with other tests for CPU. */
const graceSeconds = 240;

/** The number of inputs with `--fixed`. Targets with expensive inputs get fewer, so that each takes a few seconds. */
const defaultRuns = 20_000;
const runsByTarget: Readonly<Record<string, number>> = {
  "authorization/patterns": 5000,
  "codec/any-split": 1000,
  "listener/websocket-split": 1000,
  "router/route-history": 2500,
  "rules/any-module": 1000,
  "session/outbox-history": 1500,
  "shard/session-history": 600,
  "store/event-round-trip": 2000,
  "store/queue-history": 1500,
};

/** Maps target names such as `codec/any-bytes` to paths. The other files in a fuzz folder generate inputs. */
function findTargets(): Map<string, string> {
  const targets = new Map<string, string>();
  for (const file of globSync("test/fuzz/*/*.ts", { cwd: root, exclude: ["**/*.test.ts"] }).toSorted()) {
    if (!/^export (?:async function|function|const) run\b/m.test(readFileSync(join(root, file), "utf8"))) continue;
    targets.set(file.slice("test/fuzz/".length, -".ts".length), file);
  }
  return targets;
}

/** Runs a target in a worker thread, so that it can be terminated if it hangs. Resolves with the number of inputs. */
async function runTarget(file: string, budget: FuzzBudget): Promise<number> {
  const order: FuzzOrder = { url: pathToFileURL(join(root, file)).href, budget };
  const seconds = "runs" in budget ? 0 : budget.milliseconds / 1000;
  const worker = new Worker(new URL("fuzz-worker.ts", import.meta.url), { workerData: order });
  const { promise, resolve, reject } = Promise.withResolvers<number>();
  worker.once("message", resolve);
  worker.once("error", reject);
  worker.once("exit", () => reject(new Error("the target ended without an answer")));
  const late = new Error(`seed ${budget.seed}: one input hangs; ended after ${seconds + graceSeconds} s`);
  const deadline = setTimeout(() => reject(late), (seconds + graceSeconds) * 1000);
  try {
    return await promise;
  } finally {
    clearTimeout(deadline);
    await worker.terminate();
  }
}

async function main(): Promise<boolean> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      seconds: { type: "string", default: "10" },
      seed: { type: "string" },
      fixed: { type: "boolean", default: false },
      threads: { type: "string", default: `${availableParallelism()}` },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    process.stdout.write(usage);
    return true;
  }
  const seconds = Number(values.seconds);
  const given = values.seed === undefined ? undefined : Number(values.seed);
  if (!(seconds > 0)) throw new Error(`--seconds takes a positive number\n\n${usage}`);
  if (given !== undefined && !Number.isInteger(given)) throw new Error(`--seed takes a whole number\n\n${usage}`);
  const threads = Number(values.threads);
  if (!Number.isInteger(threads) || threads < 1) throw new Error(`--threads takes a positive integer\n\n${usage}`);
  const targets = findTargets();
  const chosen = [...targets].filter(
    ([name]) => positionals.length === 0 || positionals.some((part) => name.includes(part)),
  );
  if (chosen.length === 0) throw new Error(`no such target; there are ${[...targets.keys()].join(", ")}`);
  let failed = 0;
  const one = async (name: string, file: string): Promise<void> => {
    const seed = given ?? randomInt(0x7fff_ffff);
    const budget = values.fixed
      ? { seed, runs: runsByTarget[name] ?? defaultRuns }
      : { seed, milliseconds: seconds * 1000 };
    const options = `${values.fixed ? "--fixed" : `--seconds ${seconds}`} --seed ${seed}`;
    // Print this before the run, so that it is visible even if the target hangs.
    process.stdout.write(`${name}: ${options}\n`);
    try {
      process.stdout.write(`✔ ${name}: ${await runTarget(file, budget)} inputs\n`);
    } catch (error) {
      failed++;
      process.stdout.write(`✖ ${name}: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`);
      process.stdout.write(`  again: npm run fuzz -- ${options} ${name}\n`);
    }
  };
  const waiting = chosen.values();
  await Promise.all(
    Array.from({ length: threads }, async () => {
      // All workers share one iterator.
      for (const [name, file] of waiting) await one(name, file);
    }),
  );
  process.stdout.write(`${chosen.length - failed} of ${chosen.length} fuzz targets passed\n`);
  return failed === 0;
}

try {
  if (!(await main())) process.exitCode = 1;
} catch (error) {
  process.stderr.write(`fuzz: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}
