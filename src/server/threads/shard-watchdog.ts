import { url as debuggedAt } from "node:inspector";
import { type Clock, type Logger, repeat, type Timer } from "../../foundation/base/mod.ts";
import type { ShardThread } from "./shard-thread-handle.ts";

/** Interval between health checks. */
const checkMilliseconds = 5000;

/** Consecutive missed checks after which a shard is terminated: 20 seconds. */
const missedChecksMax = 4;

/**
 * Terminates shards that have stopped responding, for example because a hook never returns. Such a shard delivers no
 * messages and blocks session claims. The supervisor replaces a terminated shard.
 * @param threads by shard number
 */
export function watchShards(threads: ReadonlyMap<number, ShardThread>, clock: Clock, logger: Logger): Timer {
  // Checks since each shard's pending ping; 0 if it has responded. Counting instead of timing avoids false alarms after
  // the whole process was suspended.
  const missedChecks = new WeakMap<ShardThread, number>();
  const check = (shard: number, thread: ShardThread): void => {
    const missed = missedChecks.get(thread) ?? 0;
    missedChecks.set(thread, missed + 1);
    if (missed === missedChecksMax) {
      const seconds = (missedChecksMax * checkMilliseconds) / 1000;
      logger.error("shard is unresponsive, possibly blocked in a hook; terminating it", {
        shard,
        seconds,
      });
      void thread.worker.terminate();
    }
    if (missed > 0) return;
    const answered = (): void => void missedChecks.set(thread, 0);
    // The shard may exit instead of responding.
    thread.call("respond").then(answered, answered);
  };
  const checkAll = (): void => {
    for (const [shard, thread] of threads) {
      // A starting shard may restore a large store for minutes, and a debugged shard may be paused at a breakpoint.
      if (thread.isStarted && debuggedAt() === undefined) check(shard, thread);
    }
  };
  return repeat(clock, () => checkMilliseconds, checkAll);
}
