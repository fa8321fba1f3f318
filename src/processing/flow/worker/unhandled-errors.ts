import { AsyncLocalStorage } from "node:async_hooks";

import { type Clock, errorDetail, errorSummaryWithStack, type Logger } from "../../../foundation/base/mod.ts";

/**
 * Runs module code and returns its result.
 * @param fail receives errors thrown asynchronously, for example in a timer that `work` set. It returns false if the
 * work has already completed
 */
export type ModuleRunner = <Result>(work: () => Result, fail?: (error: unknown) => boolean) => Result;

/** The kind of user code that a runner runs. */
type Culprit = "flow module" | "plugin sink";

/** The error reporting state of one flow's modules, or of its sink. */
interface Origin {
  readonly culprit: Culprit;
  readonly logger: Logger;
  /** Errors since the last log entry. */
  count: number;
  quietUntil: number;
}

/** The async context of a module call, inherited by everything that the call starts. */
interface Work {
  readonly origin: Origin;
  readonly fail: (error: unknown) => boolean;
}

/** Minimum interval between log entries per flow, because a module may cause an error with every message. */
const quietMilliseconds = 60_000;

/**
 * Attributes unhandled rejections and uncaught exceptions to the flow whose module or sink caused them, for example
 * with `void fetch()` or in a timer. Otherwise they would crash the shared flow thread on every redelivery.
 */
export class UnhandledErrorTracker {
  readonly #clock: Clock;
  readonly #running = new AsyncLocalStorage<Work>();
  /** An internal error that is crashing the thread. */
  #fatal: { readonly error: unknown } | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the runner for all calls of one flow's modules, or of its sink. @param logger identifies the flow */
  runnerFor(logger: Logger, culprit: Culprit = "flow module"): ModuleRunner {
    const origin: Origin = { culprit, logger, count: 0, quietUntil: -Infinity };
    return (work, fail = () => false) => this.#running.run({ origin, fail }, work);
  }

  /** Handles an unhandled rejection. @throws the reason if no user code caused it */
  unhandled(reason: unknown): void {
    const { origin, fail } = this.#workOf(reason);
    // The promise may have been a part of a write, which must not be acknowledged then.
    if (origin.culprit === "plugin sink") fail(reason);
    this.#log(origin, `unhandled promise rejection in ${origin.culprit}`, reason);
  }

  /** Handles an uncaught exception. @throws the error if no user code caused it */
  uncaught(error: unknown): void {
    const { origin, fail } = this.#workOf(error);
    if (!fail(error)) this.#log(origin, `uncaught exception in ${origin.culprit}`, error);
  }

  #workOf(error: unknown): Work {
    const work = this.#running.getStore();
    // A rethrown rejection arrives a second time, as an uncaught exception.
    const isFatal = this.#fatal !== null && this.#fatal.error === error;
    if (work !== undefined && !isFatal) return work;
    // Crash the thread, which restarts all flows.
    this.#fatal = { error };
    throw error;
  }

  #log(origin: Origin, text: string, error: unknown): void {
    origin.count++;
    const now = this.#clock.now();
    if (now < origin.quietUntil) return;
    const fields = { problem: errorSummaryWithStack(error), restrictedDetail: errorDetail(error) };
    origin.logger.warn(text, { ...fields, times: origin.count });
    origin.count = 0;
    origin.quietUntil = now + quietMilliseconds;
  }
}

/**
 * Runs a module call to completion. An asynchronous uncaught exception fails the call, because its promise might
 * otherwise never settle.
 */
export function runToCompletion<Result>(
  run: ModuleRunner,
  work: () => Result | PromiseLike<Result>,
): Result | Promise<Result> {
  let rejectPending: ((error: unknown) => void) | null = null;
  const result = run(work, (error) => {
    rejectPending?.(error);
    return rejectPending !== null;
  });
  // Synchronous modules are called once per message, and need no promise.
  if (!isThenable(result)) return result;
  return new Promise<Result>((resolve, reject) => {
    rejectPending = reject;
    result.then(resolve, reject);
  }).finally(() => {
    rejectPending = null;
  });
}

function isThenable<Result>(value: Result | PromiseLike<Result>): value is PromiseLike<Result> {
  return typeof value === "object" && value !== null && "then" in value && typeof value.then === "function";
}
