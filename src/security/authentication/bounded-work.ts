import { Semaphore } from "../../foundation/base/mod.ts";
import { AuthenticationCounters } from "./authentication-counters.ts";

/** Concurrency and queue limits. */
export interface WorkLimits {
  /** Tasks that run at the same time. */
  readonly concurrentMax: number;
  /** Maximum number of queued tasks. Additional tasks are rejected. */
  readonly waitingMax: number;
}

/** Runs asynchronous tasks with limited concurrency and a bounded FIFO queue. */
export class BoundedWork {
  readonly #limits: WorkLimits;
  readonly #counters: AuthenticationCounters;
  readonly #semaphore: Semaphore;

  constructor(limits: WorkLimits, counters: AuthenticationCounters = new AuthenticationCounters()) {
    this.#limits = limits;
    this.#counters = counters;
    this.#semaphore = new Semaphore(limits.concurrentMax);
  }

  /** Number of running and queued tasks. */
  get size(): number {
    return this.#semaphore.size;
  }

  /** Runs or queues the task. Returns null if the queue is full. */
  run<Result>(task: () => Promise<Result>): Promise<Result> | null {
    const { concurrentMax, waitingMax } = this.#limits;
    if (this.size >= concurrentMax + waitingMax) {
      this.#counters.busy++;
      return null;
    }
    return this.#runCounted(task);
  }

  async #runCounted<Result>(task: () => Promise<Result>): Promise<Result> {
    this.#counters.waiting++;
    try {
      return await this.#semaphore.run(task);
    } finally {
      this.#counters.waiting--;
    }
  }
}
