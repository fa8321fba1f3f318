import { type Clock, pause } from "../../foundation/base/mod.ts";

/** The intervals of polls and retries. They affect only latency and idle load; the mesh's `timeouts` affect safety. */
export const pollMilliseconds = {
  /** For a wait that delays a start or a request, and is usually brief. */
  eager: 50,
  /** For a retry, or a wait for a process. */
  short: 100,
  /** For a wait that reads the cluster's state from etcd each time. It can delay a failover by this much. */
  normal: 250,
  /** For a check that runs as long as the node, or a retry of the whole join. */
  idle: 1000,
  /** For such a check while nothing suggests a change; see `QuietWatch`. */
  quiet: 5000,
} as const;

/** Pauses once, and repeats the pause while the cluster is quiet, until the quiet interval has passed. */
export async function pauseWhileQuiet(clock: Clock, milliseconds: number, isQuiet: () => boolean): Promise<void> {
  const dueAt = clock.now() + pollMilliseconds.quiet;
  do await pause(clock, milliseconds);
  while (isQuiet() && clock.now() < dueAt);
}
