import { LogBudget, type Logger, shortenedFields } from "../../../foundation/base/mod.ts";
import { clientFields } from "../../../foundation/protocol/mod.ts";
import type { Session } from "../session.ts";
import type { DeniedFilter } from "./open-request.ts";

/** Why a session that outlives its connection is discarded. */
export type DiscardCause = "clean_start" | "expired" | "operator" | DeniedFilter;

const rate = { kind: "discarded session", burstLines: 200, linesPerSecond: 10 };

/** Logs each discarded session with its cause. */
export class DiscardLog {
  readonly #logger: Logger;
  readonly #budget: LogBudget;

  constructor(logger: Logger, now: () => number) {
    this.#logger = logger;
    this.#budget = new LogBudget(logger, now, rate);
  }

  /** Call before the session ends. Many clients discard an empty session on each connect, which is no news. */
  note({ clientId, load: messages, outlivesConnection }: Session, cause: DiscardCause): void {
    if (!outlivesConnection) return;
    const isDenied = typeof cause !== "string";
    const isNews = (isDenied || messages > 0) && this.#budget.take();
    if (!isNews && this.#logger.debugEnabled === false) return;
    const details = isDenied ? { cause: "subscription_denied", filter: cause.filter, reason: cause.reason } : { cause };
    const fields = shortenedFields({ ...clientFields(clientId), ...details, messages });
    this.#logger[isNews ? (isDenied ? "warn" : "info") : "debug"]("session discarded", fields);
  }

  /** Reports the number of suppressed entries. Call periodically. */
  flush(): void {
    this.#budget.flush();
  }
}
