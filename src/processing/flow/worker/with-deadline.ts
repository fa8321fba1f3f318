import { type Clock, withSummary } from "../../../foundation/base/mod.ts";

/** A timeout that can also be aborted. */
export interface Deadline {
  readonly clock: Clock;
  readonly milliseconds: number;
  /** Aborts the work early, with this signal's reason. */
  readonly closing: AbortSignal;
}

/** The operation timed out. */
export class DeadlineExceeded extends Error {
  override readonly name = "DeadlineExceeded";

  constructor(milliseconds: number) {
    super(`timed out after ${milliseconds / 1000} s`);
    withSummary(this);
  }
}

/** Runs `work` until it settles, times out or is aborted. In the last two cases, its signal is aborted. */
export async function withDeadline<Result>(
  work: (signal: AbortSignal) => Promise<Result>,
  { clock, milliseconds, closing }: Deadline,
): Promise<Result> {
  const stop = new AbortController();
  const { promise: stopped, reject } = Promise.withResolvers<never>();
  const end = (reason: unknown): void => {
    stop.abort(reason);
    reject(reason);
  };
  const timer = clock.after(milliseconds, () => end(new DeadlineExceeded(milliseconds)));
  const closed = (): void => end(closing.reason);
  closing.addEventListener("abort", closed);
  const working = work(stop.signal);
  // The work may still reject after the timeout.
  working.catch(() => {});
  stopped.catch(() => {});
  try {
    return await Promise.race([working, stopped]);
  } finally {
    timer.cancel();
    closing.removeEventListener("abort", closed);
  }
}
