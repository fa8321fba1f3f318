// node:test tracks every promise of its thread, which takes most of the time of a simulation that creates millions.
import { once } from "node:events";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";

interface Task {
  readonly module: string;
  readonly name: string;
  readonly inputs: readonly unknown[];
}

/** Calls a module's exported function with each input in turn, on another thread. Rejects with its first error. */
export async function mapInThread(module: string, name: string, inputs: readonly unknown[]): Promise<unknown[]> {
  await using worker = new Worker(import.meta.filename, { workerData: { module, name, inputs } satisfies Task });
  const [results] = (await once(worker, "message")) as [unknown[]];
  return results;
}

if (!isMainThread) {
  const { module, name, inputs } = workerData as Task;
  const run = Reflect.get((await import(module)) as object, name) as (input: unknown) => unknown;
  const results = [];
  for (const input of inputs) results.push(await run(input));
  parentPort?.postMessage(results);
}
