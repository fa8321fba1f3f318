// A fault is a logged error that lasts, such as a file that failed to reload. Faults are collected by the logger,
// because every component that can fail has a logger, including those that hooks open.

import { LRUCache } from "lru-cache";
import type { LogFields, Logger } from "../logging/log.ts";

/** A lasting error. */
export interface Fault {
  /** A row in the table of problems. */
  readonly kind:
    | "reloadFailed"
    | "listenerDown"
    | "crlUnusable"
    | "ruleFailing"
    | "pluginProblem"
    | "storeRepaired"
    | "shardMissing"
    | "packageMissing"
    | "publishDenied"
    | "publishRefused"
    | "sessionQueueFilling"
    | "workerDenied"
    | "publisherWaiting"
    | "destinationMissing"
    | "sessionRefused"
    | "audienceRefused"
    | "originRefused"
    | "scrapeRefused"
    | "hookUndecided"
    | "willHookFailed"
    | "usersIgnored";
  /** What has failed, such as "password file". If its row shows it in /health: no path and no error text. */
  readonly subject: string;
  /** The tenant that owns the subject. */
  readonly tenant?: string | undefined;
  /** The names in the subject, for the dashboard to translate and to link. */
  readonly about?: Readonly<Record<string, string>> | undefined;
}

/** How long a refusal stays a fault. A client that is locked out tries again sooner. */
const refusalMilliseconds = 15 * 60_000;
const refusalsPerKindMax = 5;

/** A logger that also keeps the current faults of the components that write to it. */
export class FaultLogger implements Logger {
  readonly #target: Logger;
  readonly #faults = new Map<object, readonly Fault[]>();
  /** By kind and key, oldest first. */
  readonly #refusals = new Map<Fault["kind"], LRUCache<string, { readonly fault: Fault; readonly at: number }>>();
  readonly #onChange: (faults: readonly Fault[]) => void;

  /** @param onChange receives all faults after a report, for example to pass them to another thread */
  constructor(target: Logger, onChange: (faults: readonly Fault[]) => void = () => {}) {
    this.#onChange = onChange;
    this.#target = target;
  }

  /** Replaces the faults of a component; an empty list clears them. Other kinds of logger keep no faults. */
  static report(logger: Logger, component: object, faults: readonly Fault[]): void {
    if (!(logger instanceof FaultLogger)) return;
    if (faults.length > 0) logger.#faults.set(component, faults);
    else if (!logger.#faults.delete(component)) return;
    logger.#onChange(logger.faults);
  }

  /**
   * Notes a single refusal, which is a fault for a while.
   * @param now monotonic milliseconds
   */
  static noteRefusal(logger: Logger, key: string, fault: Fault, now: number): void {
    if (!(logger instanceof FaultLogger)) return;
    const ofKind = logger.#refusals.get(fault.kind) ?? new LRUCache({ max: refusalsPerKindMax });
    logger.#refusals.set(fault.kind, ofKind);
    ofKind.set(key, { fault, at: now });
  }

  /** Ends a refusal early, because the client has been admitted. */
  static endRefusal(logger: Logger, kind: Fault["kind"], key: string): void {
    if (logger instanceof FaultLogger) logger.#refusals.get(kind)?.delete(key);
  }

  /** The refusals that are recent at this monotonic time. */
  refusals(now: number): Fault[] {
    return [...this.#refusals.values()]
      .flatMap((ofKind) => [...ofKind.values()].toReversed())
      .flatMap(({ fault, at }) => (now - at < refusalMilliseconds ? fault : []));
  }

  get faults(): Fault[] {
    return [...this.#faults.values()].flat();
  }

  get debugEnabled(): boolean {
    return this.#target.debugEnabled !== false;
  }

  // These are bound, because hooks may pass them on as functions.
  readonly debug = (message: string, fields?: LogFields): void => this.#target.debug(message, fields);
  readonly info = (message: string, fields?: LogFields): void => this.#target.info(message, fields);
  readonly warn = (message: string, fields?: LogFields): void => this.#target.warn(message, fields);
  readonly error = (message: string, fields?: LogFields): void => this.#target.error(message, fields);
}
