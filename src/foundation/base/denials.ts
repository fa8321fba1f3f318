import type { LogFields, Logger } from "./log.ts";

/** A denied connection or request, and the reason. */
export interface Denial {
  /** The connection itself, or one of the client's requests. */
  readonly action: "connect" | "publish" | "subscribe";
  /** Null if the client has not sent its id yet. */
  readonly clientId: string | null;
  /** The client's tenant, once it is known. */
  readonly tenant?: string;
  readonly address: string;
  /** Name of the listener. */
  readonly listener: string;
  /** Never holds a password or another secret. */
  readonly reason: string;
  /** The MQTT reason code; null if the connection was closed without one. */
  readonly reasonCode: number | null;
  /** The topic or filter, if any. */
  readonly topic?: string;
}

/** Rate limit for each kind of log entry: burst size and entries per second. At most 40 MB a day. */
const burstLines = 20;
const linesPerSecond = 1;

/** The names in a CONNECT, which may be invalid or unverified. */
export interface ClaimedNames {
  /** Empty if the client asks for an assigned identifier. */
  readonly clientId: string;
  readonly userName: string | null;
}

/** Receives every refused connection. `claimed` is null if no CONNECT was read. */
type RefusalRecorder = (denial: Denial, claimed: ClaimedNames | null) => void;

/** A token bucket of log entries, and the number of suppressed entries. */
interface Budget {
  lines: number;
  omitted: number;
}

/**
 * Reports denials to the log and to observers. Any unauthenticated client can cause a denial, so logging is
 * rate-limited: excess entries are logged at debug level and counted in a summary entry.
 */
export class Denials {
  readonly #logger: Logger;
  readonly #now: () => number;
  readonly #observer: () => ((denial: Denial) => void) | null;
  readonly #onRefused: RefusalRecorder | null;
  /** Separate budgets, so that a flood of denied messages does not hide denied connections. */
  readonly #connects: Budget = { lines: burstLines, omitted: 0 };
  readonly #requests: Budget = { lines: burstLines, omitted: 0 };
  #countedAt: number;

  /**
   * @param now returns monotonic milliseconds
   * @param observer returns the observer of denials, or null if there is none
   */
  constructor(
    logger: Logger,
    now: () => number,
    observer: () => ((denial: Denial) => void) | null = () => null,
    onRefused: RefusalRecorder | null = null,
  ) {
    this.#onRefused = onRefused;
    this.#logger = logger;
    this.#observer = observer;
    this.#now = now;
    this.#countedAt = now();
  }

  /**
   * @param message the log message
   * @param denial called only if the denial is logged, observed or recorded
   * @param isRequest true for a request of a connected client
   * @param claimed the names of a refused connection, which are recorded, but not logged
   */
  report(message: string, denial: () => Denial, isRequest = false, claimed: ClaimedNames | null = null): void {
    if (!isRequest) this.#onRefused?.(denial(), claimed);
    this.#write(message, denial, isRequest ? this.#requests : this.#connects, this.#observer());
  }

  /** Logs a denial without notifying observers. For accepted clients, whose disconnect is a separate event. */
  log(message: string, denial: () => Denial): void {
    this.#write(message, denial, this.#connects, null);
  }

  #write(message: string, denial: () => Denial, budget: Budget, observer: ((denial: Denial) => void) | null): void {
    this.flush();
    const mayLog = budget.lines >= 1;
    if (mayLog) budget.lines--;
    else budget.omitted++;
    if (!mayLog && observer === null && this.#logger.debugEnabled === false) return;
    const details = denial();
    observer?.(details);
    const { action: _, ...fields } = details;
    this.#logger[mayLog ? "info" : "debug"](message, fields satisfies LogFields);
  }

  /** Refills the budgets and logs the number of suppressed entries. Called several times a second. */
  flush(): void {
    const now = this.#now();
    const more = ((now - this.#countedAt) / 1000) * linesPerSecond;
    this.#countedAt = now;
    for (const budget of [this.#connects, this.#requests]) {
      budget.lines = Math.min(burstLines, budget.lines + more);
      if (budget.omitted === 0 || budget.lines < 1) continue;
      budget.lines--;
      this.#logger.info("denial log entries suppressed by rate limit", { count: budget.omitted });
      budget.omitted = 0;
    }
  }
}
