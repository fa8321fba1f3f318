import { existsSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { basename } from "node:path";
import threads, { type WorkerOptions } from "node:worker_threads";
import { type PooledRun, ThreadPool } from "../fixtures/threads/thread-pool.ts";
import { usesBuild } from "./akasa-main.ts";
import { shardsUnderTest } from "./shards-under-test.ts";

const root = new URL("../../", import.meta.url);
const shardProgram = `${root.href}src/server/threads/shard-thread.ts`;
const pool = new ThreadPool();

/** The built version of a thread program in src/; see scripts/bundle.ts. Returns other programs unchanged. */
function builtProgram(program: string | URL): string | URL {
  if (typeof program === "string" || !program.href.startsWith(`${root.href}src/`)) return program;
  const built = new URL(`dist/admin/cli/${basename(program.pathname, ".ts")}.js`, root);
  return program.pathname.endsWith("-thread.ts") && existsSync(built) ? built : program;
}

/**
 * Makes the threads of brokers in this process run from the build, if the test runner has selected the build. From the
 * sources, each thread loads hundreds of modules, which takes three times the CPU time.
 */
export function useBuiltThreads(): void {
  if (!usesBuild) return;
  threads.Worker = new Proxy(threads.Worker, {
    construct: (Worker, [program, options]: [string | URL, WorkerOptions?]) => {
      const data = (options?.workerData ?? null) as PooledRun["data"] | null;
      // With TEST_SHARDS every test needs shard threads, whose start takes longer than most tests.
      const isPooled = shardsUnderTest() > 1 && String(program) === shardProgram && data !== null;
      return isPooled && options?.execArgv === undefined
        ? pool.run(data, false)
        : new Worker(builtProgram(program), options);
    },
  });
  syncBuiltinESMExports();
}
