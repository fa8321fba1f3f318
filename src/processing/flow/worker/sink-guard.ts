import { type Clock, FaultLogger, type Logger, type Timer } from "../../../foundation/base/mod.ts";
import type { Driver } from "../driver.ts";
import type { ModuleRunner, UnhandledErrorTracker } from "./unhandled-errors.ts";

/** Dependencies of a {@link SinkGuard}. */
export interface SinkGuardDependencies {
  readonly unhandledErrors: UnhandledErrorTracker;
  readonly clock: Clock;
  /** Identifies the flow, and keeps its faults. */
  readonly logger: Logger;
  /** Removes the connection's secrets from an error text. */
  readonly redact: (text: string) => string;
}

/** A problem ends this long after the last error, even if the flow is idle. It exceeds the longest backoff. */
const problemMilliseconds = 60_000;

/**
 * Confines the uncaught errors of a plugin's sink, such as an `error` event without a listener, to the driver that has
 * caused them. The driver fails, and its flow retries with a new driver.
 */
export class SinkGuard {
  readonly #plugin: string;
  readonly #dependencies: SinkGuardDependencies;
  readonly #run: ModuleRunner;
  /** Ends the reported problem. Null if there is none. */
  #problemTimer: Timer | null = null;

  constructor(plugin: string, dependencies: SinkGuardDependencies) {
    this.#plugin = plugin;
    this.#dependencies = dependencies;
    const { unhandledErrors, logger, redact } = dependencies;
    const warn: Logger["warn"] = (message, { restrictedDetail, ...fields } = {}) =>
      logger.warn(message, { plugin, ...fields, restrictedDetail: redact(String(restrictedDetail)) });
    this.#run = unhandledErrors.runnerFor({ debug: warn, info: warn, warn, error: warn }, "plugin sink");
  }

  async open(open: (signal: AbortSignal) => Promise<Driver>, signal: AbortSignal): Promise<Driver> {
    let opened: Driver | null = null;
    const close = (): void => {
      const driver = opened;
      opened = null;
      scope.run(() => driver?.close());
    };
    const scope = new SinkScope(this.#run, () => {
      close();
      this.#reportProblem();
    });
    const driver = await scope.call(async (own) => {
      const result = await open(own);
      opened = result;
      if (scope.hasFailed) close();
      return result;
    }, signal);
    return {
      write: async (rows, writeSignal) => {
        const refusals = await scope.call((own) => driver.write(rows, own), writeSignal);
        if (!scope.hasFailed) this.#endProblem();
        return refusals;
      },
      get isLost() {
        return scope.hasFailed || scope.run(() => driver.isLost === true);
      },
      close,
    };
  }

  /** Runs a connection test, which an uncaught error fails. */
  test(test: (signal: AbortSignal) => Promise<void>, signal: AbortSignal): Promise<void> {
    return new SinkScope(this.#run, () => {}).call(test, signal);
  }

  #reportProblem(): void {
    const { clock, logger } = this.#dependencies;
    const subject = `${this.#plugin}: its sink has an uncaught error`;
    if (this.#problemTimer === null) FaultLogger.report(logger, this, [{ kind: "pluginProblem", subject }]);
    this.#problemTimer?.cancel();
    this.#problemTimer = clock.after(problemMilliseconds, () => this.#endProblem());
  }

  #endProblem(): void {
    this.#problemTimer?.cancel();
    this.#problemTimer = null;
    FaultLogger.report(this.#dependencies.logger, this, []);
  }
}

/** The calls of one driver. The first uncaught error of anything that they have started fails all of them. */
class SinkScope {
  readonly #runner: ModuleRunner;
  readonly #onFailure: () => void;
  readonly #pending = new Set<(error: unknown) => void>();
  #failure: { readonly error: unknown } | null = null;

  constructor(runner: ModuleRunner, onFailure: () => void) {
    this.#runner = runner;
    this.#onFailure = onFailure;
  }

  get hasFailed(): boolean {
    return this.#failure !== null;
  }

  run<Result>(work: () => Result): Result {
    return this.#runner(work, this.#fail);
  }

  /** `work` gets its own signal, because abort listeners run in the context of the code that aborts. */
  async call<Result>(work: (signal: AbortSignal) => Promise<Result>, signal: AbortSignal): Promise<Result> {
    if (this.#failure !== null) throw this.#failure.error;
    const own = new AbortController();
    const { promise: failed, reject } = Promise.withResolvers<never>();
    const abort = (): void => this.run(() => own.abort(signal.reason));
    const fail = (error: unknown): void => {
      reject(error);
      this.run(() => own.abort(error));
    };
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort);
    this.#pending.add(fail);
    try {
      return await Promise.race([failed, this.run(() => work(own.signal))]);
    } finally {
      this.#pending.delete(fail);
      signal.removeEventListener("abort", abort);
    }
  }

  /** Returns false, so that the error is also logged: only its stack shows the plugin's author the cause. */
  readonly #fail = (error: unknown): boolean => {
    if (this.#failure !== null) return false;
    this.#failure = { error };
    for (const fail of this.#pending) fail(error);
    this.#onFailure();
    return false;
  };
}
