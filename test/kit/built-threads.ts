import { existsSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { basename } from "node:path";
import threads, { type WorkerOptions } from "node:worker_threads";
import { usesBuild } from "./akasa-main.ts";

const root = new URL("../../", import.meta.url);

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
    construct: (Worker, [program, options]: [string | URL, WorkerOptions?]) =>
      new Worker(builtProgram(program), options),
  });
  syncBuiltinESMExports();
}
