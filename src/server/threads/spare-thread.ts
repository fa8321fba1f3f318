import { Worker } from "node:worker_threads";
import { openThread, shardEntryPoint, type ThreadChannel } from "./shard-thread-handle.ts";
import type { ThreadData } from "./shard-thread-message.ts";

/**
 * A preloaded thread that waits for a shard to run. It shortens a failover, because loading the code takes longer than
 * restoring thousands of sessions.
 */
export class SpareThread {
  readonly #program: URL;
  #waiting: Worker | null = null;
  /** True once a spare thread has exited or could not be created. Retrying would fail too, and keep a core busy. */
  #hasFailed = false;

  constructor(program: URL = shardEntryPoint) {
    this.#program = program;
  }

  /** Creates the spare thread unless it exists. */
  prepare(): void {
    if (this.#waiting !== null || this.#hasFailed) return;
    const worker = this.#make();
    this.#waiting = worker;
    this.#hasFailed = worker === null;
    if (worker === null) return;
    const gone = (): void => {
      if (this.#waiting !== worker) return;
      this.#waiting = null;
      this.#hasFailed = true;
    };
    // A shard can start without a spare thread, only more slowly.
    worker.on("error", gone).on("exit", gone);
    // An idle spare thread must not keep the process alive.
    worker.unref();
  }

  /** Returns null if the process has reached its thread limit. */
  #make(): Worker | null {
    try {
      return new Worker(this.#program, { workerData: null });
    } catch {
      return null;
    }
  }

  /** Runs a shard on the spare thread, or on a new thread if there is no spare. */
  readonly open = (data: ThreadData): ThreadChannel => {
    const worker = this.#waiting;
    if (worker === null) return openThread(data);
    this.#waiting = null;
    worker.ref();
    worker.postMessage(data);
    return worker;
  };

  async close(): Promise<void> {
    await this.#waiting?.terminate();
  }
}
