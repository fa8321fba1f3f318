import { LogBudget } from "./log-budget.ts";
import { shortenedFields } from "./log-feed.ts";
import type { LogFields, Logger } from "./log.ts";

/** A denied connection or request, and the reason. */
export interface Denial {
  /** The connection itself, or one of the client's requests. */
  readonly action: "connect" | "publish" | "subscribe";
  /** Null if the client has not sent its id yet. */
  readonly clientId: string | null;
  /** The user name of a refused login. */
  readonly userName?: string | null;
  /** The name in a refused client certificate. Any client can put any name there. */
  readonly unverifiedName?: string;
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

/** At most 40 MB a day for each kind of denial. */
const denialRate = { kind: "denial", burstLines: 20, linesPerSecond: 1 };
const connectionRate = { kind: "connection", burstLines: 200, linesPerSecond: 10 };

/** The names in a CONNECT, which may be invalid or unverified. */
export interface ClaimedNames {
  /** Empty if the client asks for an assigned identifier. */
  readonly clientId: string;
  readonly userName: string | null;
  /** True if the user name is known to be no token and no misplaced password. */
  readonly isLoggable?: boolean;
}

/** Receives every refused connection. `claimed` is null if no CONNECT was read. */
type RefusalRecorder = (denial: Denial, claimed: ClaimedNames | null) => void;

/**
 * Reports denials to the log and to observers. Any unauthenticated client can cause a denial, so logging is
 * rate-limited: excess entries are logged at debug level and counted in a summary entry.
 */
export class Denials {
  readonly #logger: Logger;
  readonly #observer: () => ((denial: Denial) => void) | null;
  readonly #onRefused: RefusalRecorder | null;
  /** Separate budgets, so that a flood of denied messages does not hide denied connections. */
  readonly #connects: LogBudget;
  readonly #requests: LogBudget;
  readonly #accepted: LogBudget;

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
    this.#connects = new LogBudget(logger, now, denialRate);
    this.#requests = new LogBudget(logger, now, denialRate);
    this.#accepted = new LogBudget(logger, now, connectionRate);
  }

  /**
   * @param message the log message
   * @param denial called only if the denial is logged, observed or recorded
   * @param isRequest true for a request of a connected client
   * @param claimed the names of a refused connection
   */
  report(message: string, denial: () => Denial, isRequest = false, claimed: ClaimedNames | null = null): void {
    if (!isRequest) this.#onRefused?.(denial(), claimed);
    const named = claimed?.isLoggable === true ? () => ({ ...denial(), userName: claimed.userName }) : denial;
    this.#write(message, named, isRequest ? this.#requests : this.#connects, this.#observer());
  }

  /** Logs a denial without notifying observers. For accepted clients, whose disconnect is a separate event. */
  log(message: string, denial: () => Denial): void {
    this.#write(message, denial, this.#connects, null);
  }

  /** Logs that an accepted client has connected or disconnected: at debug level, unless `log_connections` is set. */
  logConnection(message: string, settings: { readonly logsConnections: boolean }, fields: () => LogFields): void {
    if (settings.logsConnections && this.#accepted.take()) this.#logger.info(message, shortenedFields(fields()));
    else if (this.#logger.debugEnabled !== false) this.#logger.debug(message, fields());
  }

  #write(message: string, denial: () => Denial, budget: LogBudget, observer: ((denial: Denial) => void) | null): void {
    const mayLog = budget.take();
    if (!mayLog && observer === null && this.#logger.debugEnabled === false) return;
    const details = denial();
    observer?.(details);
    const { action: _, ...fields } = details;
    this.#logger[mayLog ? "info" : "debug"](message, fields satisfies LogFields);
  }

  /** Refills the budgets and logs the number of suppressed entries. Called several times a second. */
  flush(): void {
    this.#connects.flush();
    this.#requests.flush();
    this.#accepted.flush();
  }
}
