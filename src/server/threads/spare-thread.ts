import { Worker } from "node:worker_threads";
import { openThread, shardEntryPoint, type ThreadChannel } from "./shard-thread-handle.ts";
import type { ThreadData } from "./shard-thread-message.ts";

/**
 * A preloaded thread that waits for a shard to run. It shortens a failover, because loading the code takes longer than
 * restoring thousands of sessions.
 */
export class SpareThread {
  readonly #program: URL;
  /** `failed` once a spare has exited or could not be created. Retrying would fail too, and keep a core busy. */
  #spare: Worker | "none" | "failed" = "none";

  constructor(program: URL = shardEntryPoint) {
    this.#program = program;
  }

  /** Creates the spare thread unless it exists. */
  prepare(): void {
    if (this.#spare !== "none") return;
    try {
      const worker = new Worker(this.#program, { workerData: null });
      this.#spare = worker;
      const gone = (): void => {
        if (this.#spare === worker) this.#spare = "failed";
      };
      // A shard can start without a spare thread, only more slowly.
      worker.on("error", gone).on("exit", gone);
      // An idle spare thread must not keep the process alive.
      worker.unref();
    } catch {
      // The process has reached its thread limit.
      this.#spare = "failed";
    }
  }

  /** Runs a shard on the spare thread, or on a new thread if there is no spare. */
  readonly open = (data: ThreadData): ThreadChannel => {
    const worker = this.#spare;
    if (typeof worker === "string") return openThread(data);
    this.#spare = "none";
    worker.ref();
    worker.postMessage(data);
    return worker;
  };

  async close(): Promise<void> {
    if (typeof this.#spare !== "string") await this.#spare.terminate();
  }
}
