import { AkasaError, type Clock, errorDetail, type Logger, pause } from "../../../foundation/base/mod.ts";
import { EtcdUnavailable } from "../etcd/etcd-client.ts";
import type { ObstacleCause } from "../../shard/mod.ts";
import { pollMilliseconds } from "../poll-intervals.ts";

/** Dependencies of the functions that wait for another machine. */
export interface Waiting {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns true when waiting must be aborted. */
  readonly isStopping: () => boolean;
  /** Reports what the node is waiting for, until the result is disposed. Default: waits are only logged. */
  readonly onWait?: (step: { readonly cause: ObstacleCause; readonly message: string }) => Disposable;
}

/** Describes an etcd that does not respond. A member that restarts without a quorum serves no requests. */
const noQuorumMessage = "this node cannot reach etcd, or etcd has no quorum; waiting for a majority of its members";

/** Failed attempts between two warnings. */
const attemptsPerWarning = 100;

/**
 * Retries a request until etcd responds, and logs a warning periodically.
 * @throws Error if the node is stopping or was evicted; AkasaError from `ask`, which is not retried
 */
export async function retryUntilAvailable<T>(
  { clock, logger, isStopping, onWait }: Waiting,
  ask: () => Promise<T>,
): Promise<T> {
  using steps = new DisposableStack();
  const step = { cause: "noQuorum" as ObstacleCause, message: "" };
  for (let attempts = 0; ; attempts++) {
    if (isStopping()) throw new Error("aborted: the node is stopping or was evicted");
    try {
      return await ask();
    } catch (error) {
      if (error instanceof AkasaError) throw error;
      const reason = errorDetail(error);
      const isUnavailable = error instanceof EtcdUnavailable;
      step.cause = isUnavailable ? "noQuorum" : "starting";
      step.message = isUnavailable ? noQuorumMessage : `waiting for etcd: ${reason}`;
      if (attempts === 0) steps.use(onWait?.(step));
      if (attempts % attemptsPerWarning === 0) logger.warn("waiting for etcd", { reason });
      await pause(clock, pollMilliseconds.eager);
    }
  }
}

/** Retries after any error. Rejects with the last error once `milliseconds` have passed. */
export async function retryFor<T>(clock: Clock, milliseconds: number, attempt: () => Promise<T>): Promise<T> {
  for (const until = clock.now() + milliseconds; ; await pause(clock, pollMilliseconds.normal)) {
    try {
      return await attempt();
    } catch (error) {
      if (clock.now() >= until) throw error;
    }
  }
}

/**
 * Waits for work that cannot be cancelled itself.
 * @throws Error if the node is stopping or was evicted
 */
export async function unlessStopped<T>(
  { clock, isStopping }: Pick<Waiting, "clock" | "isStopping">,
  work: Promise<T>,
): Promise<T> {
  let isDone = false;
  const stopped = async (): Promise<never> => {
    while (!isDone && !isStopping()) await pause(clock, pollMilliseconds.eager);
    throw new Error("aborted: the node is stopping or was evicted");
  };
  try {
    return await Promise.race([work, stopped()]);
  } finally {
    isDone = true;
  }
}

/** Waits for `work`, and meanwhile runs `step` at intervals. A failed step is tried again. */
export async function repeatDuring(clock: Clock, work: Promise<void>, step: () => Promise<unknown>): Promise<void> {
  const ended = work.then(() => "ended" as const);
  while ((await Promise.race([ended, pause(clock, pollMilliseconds.normal)])) !== "ended") {
    await step().catch(() => null);
  }
}
