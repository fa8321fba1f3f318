import { AsyncLocalStorage } from "node:async_hooks";

import { type Clock, errorDetail, errorSummaryWithStack, type Logger } from "../../../foundation/base/mod.ts";

/**
 * Runs module code and returns its result.
 * @param fail receives errors thrown asynchronously, for example in a timer that `work` set. It returns false if the
 * work has already completed
 */
export type ModuleRunner = <Result>(work: () => Result, fail?: (error: unknown) => boolean) => Result;

/** The error reporting state of one flow's modules. */
interface Origin {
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
 * Attributes unhandled rejections and uncaught exceptions to the flow whose module caused them, for example with `void
 * fetch()` or in a timer. Otherwise they would crash the shared flow thread on every redelivery.
 */
export class UnhandledErrorTracker {
  readonly #clock: Clock;
  readonly #running = new AsyncLocalStorage<Work>();
  /** An internal error that is crashing the thread. */
  #fatal: { readonly error: unknown } | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the runner for all module calls of one flow. @param logger identifies the flow */
  runnerFor(logger: Logger): ModuleRunner {
    const origin: Origin = { logger, count: 0, quietUntil: -Infinity };
    return (work, fail = () => false) => this.#running.run({ origin, fail }, work);
  }

  /** Handles an unhandled rejection. @throws the reason if no module caused it */
  unhandled(reason: unknown): void {
    this.#log(this.#workOf(reason).origin, "unhandled promise rejection in flow module", reason);
  }

  /** Handles an uncaught exception. @throws the error if no module caused it */
  uncaught(error: unknown): void {
    const { origin, fail } = this.#workOf(error);
    if (!fail(error)) this.#log(origin, "uncaught exception in flow module", error);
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
