import type { Logger } from "./log.ts";

/** The rate limit of one kind of log entry. */
export interface LogRate {
  /** Names the entries in the summary of suppressed entries. */
  readonly kind: string;
  readonly burstLines: number;
  readonly linesPerSecond: number;
}

/** A token bucket of log entries. Suppressed entries are counted in a summary entry, at most once a second. */
export class LogBudget {
  readonly #logger: Logger;
  readonly #now: () => number;
  readonly #rate: LogRate;
  #lines: number;
  #omitted = 0;
  #countedAt: number;
  #summaryAt = -Infinity;

  /** @param now returns monotonic milliseconds */
  constructor(logger: Logger, now: () => number, rate: LogRate) {
    this.#logger = logger;
    this.#now = now;
    this.#rate = rate;
    this.#lines = rate.burstLines;
    this.#countedAt = now();
  }

  /** Returns true if an entry may be logged now. Otherwise counts the entry as suppressed. */
  take(): boolean {
    this.flush();
    const mayLog = this.#lines >= 1;
    if (mayLog) this.#lines--;
    else this.#omitted++;
    return mayLog;
  }

  /** Refills the budget and logs the number of suppressed entries. Call it periodically. */
  flush(): void {
    const { kind, burstLines, linesPerSecond } = this.#rate;
    const now = this.#now();
    this.#lines = Math.min(burstLines, this.#lines + ((now - this.#countedAt) / 1000) * linesPerSecond);
    this.#countedAt = now;
    if (this.#omitted === 0 || this.#lines < 1 || now - this.#summaryAt < 1000) return;
    this.#lines--;
    this.#summaryAt = now;
    this.#logger.info(`${kind} log entries suppressed by rate limit`, { count: this.#omitted });
    this.#omitted = 0;
  }
}
