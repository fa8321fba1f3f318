import { url as debuggedAt } from "node:inspector";
import type { Clock, Logger, Timer } from "../../foundation/base/mod.ts";
import type { ShardThread } from "./shard-thread-handle.ts";

/** Interval between health checks. */
const checkMilliseconds = 5000;

/** Consecutive missed checks after which a shard is terminated: 20 seconds. */
const missedChecksMax = 4;

/**
 * Terminates shards that have stopped responding, for example because a hook never returns. Such a shard delivers no
 * messages and blocks session claims. The supervisor replaces a terminated shard.
 */
export class ShardWatchdog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** By shard number. */
  readonly #threads: ReadonlyMap<number, ShardThread>;
  /**
   * Checks since each shard's pending ping; 0 if it has responded. Counting instead of timing avoids false alarms after
   * the whole process was suspended.
   */
  readonly #missedChecks = new WeakMap<ShardThread, number>();
  #timer: Timer;

  constructor(threads: ReadonlyMap<number, ShardThread>, clock: Clock, logger: Logger) {
    this.#threads = threads;
    this.#clock = clock;
    this.#logger = logger;
    this.#timer = clock.after(checkMilliseconds, () => this.#checkAll());
  }

  stop(): void {
    this.#timer.cancel();
  }

  #checkAll(): void {
    for (const [shard, thread] of this.#threads) {
      // A starting shard may restore a large store for minutes, and a debugged shard may be paused at a breakpoint.
      if (thread.isStarted && debuggedAt() === undefined) this.#check(shard, thread);
    }
    this.#timer = this.#clock.after(checkMilliseconds, () => this.#checkAll());
  }

  #check(shard: number, thread: ShardThread): void {
    const missed = this.#missedChecks.get(thread) ?? 0;
    this.#missedChecks.set(thread, missed + 1);
    if (missed === missedChecksMax) {
      const seconds = (missedChecksMax * checkMilliseconds) / 1000;
      this.#logger.error("shard is unresponsive, possibly blocked in a hook; terminating it", {
        shard,
        seconds,
      });
      void thread.worker.terminate();
    }
    if (missed > 0) return;
    const answered = (): void => void this.#missedChecks.set(thread, 0);
    // The shard may exit instead of responding.
    thread.call("respond").then(answered, answered);
  }
}
