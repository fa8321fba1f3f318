// node:test tracks every promise of its thread, which takes most of the time of a simulation that creates millions.
import { once } from "node:events";
import { isMainThread, parentPort, Worker } from "node:worker_threads";

interface Task {
  readonly module: string;
  readonly name: string;
  readonly inputs: readonly unknown[];
}

/** Later calls reuse the thread, with its compiled code. */
let idle: Worker | undefined;

/** Calls a module's exported function with each input in turn, on another thread. Rejects with its first error. */
export async function mapInThread(module: string, name: string, inputs: readonly unknown[]): Promise<unknown[]> {
  const worker = idle ?? new Worker(import.meta.filename);
  idle = undefined;
  worker.ref();
  worker.postMessage({ module, name, inputs } satisfies Task);
  const [results] = (await once(worker, "message")) as [unknown[]];
  worker.unref();
  idle = worker;
  return results;
}

async function perform({ module, name, inputs }: Task): Promise<void> {
  const run = Reflect.get((await import(module)) as object, name) as (input: unknown) => unknown;
  const results = [];
  for (const input of inputs) results.push(await run(input));
  parentPort?.postMessage(results);
}

// A rejection ends the thread, and reaches the caller as the worker's error.
if (!isMainThread) parentPort?.on("message", (task: Task) => void perform(task));
