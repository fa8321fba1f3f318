import { type Clock, errorDetail, type Logger, repeat, type Timer } from "../../../foundation/base/mod.ts";
import type { Database } from "../engine/database.ts";
import { countedKeys } from "../engine/totals.ts";

/** The pause after a step is this multiple of its duration, within the following limits. */
const pauseFactor = 20;
const pauseMillisecondsMin = 10;
const pauseMillisecondsMax = 1000;

/** Interval of the check for missing totals. */
const idleMilliseconds = 30_000;

/**
 * Reads the queued messages that the start has skipped, so that the database repairs corruption early. Afterwards,
 * recounts the totals whenever they are missing. Uses no snapshot, which would keep the database from freeing space.
 */
export class BacklogVerifier {
  readonly #database: Database;
  readonly #pace: Clock;
  readonly #logger: Logger;
  /** The next key to verify; null if none is left. */
  #next: Buffer | null = null;
  #timer: Timer | null = null;
  #pauseMilliseconds = pauseMillisecondsMax;
  #isClosed = false;

  constructor(database: Database, pace: Clock, logger: Logger) {
    this.#database = database;
    this.#pace = pace;
    this.#logger = logger;
  }

  start({ hasReadMessages }: { readonly hasReadMessages: boolean }): void {
    this.#next = hasReadMessages ? null : countedKeys.gte;
    if (this.#database.recountTotals === undefined || this.#isClosed) return;
    this.#timer ??= repeat(this.#pace, () => this.#pauseMilliseconds, this.#step.bind(this));
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async #step(): Promise<void> {
    const startedAt = this.#pace.now();
    let hasMore = true;
    if (this.#next !== null) await this.#verify(this.#next);
    else hasMore = await this.#recount();
    const pause = Math.max(pauseMillisecondsMin, (this.#pace.now() - startedAt) * pauseFactor);
    this.#pauseMilliseconds = hasMore ? Math.min(pause, pauseMillisecondsMax) : idleMilliseconds;
  }

  async #verify(gte: Buffer): Promise<void> {
    try {
      this.#next = (await this.#database.read({ ...countedKeys, gte, limit: 2000, bytesMax: 512 * 1024 })).next;
      if (this.#next === null) this.#logger.info("store verification finished");
    } catch (error) {
      this.#next = null;
      if (this.#isClosed) return;
      this.#logger.error("store verification failed; check the disk, and run akasa repair", {
        error: errorDetail(error),
      });
    }
  }

  async #recount(): Promise<boolean> {
    try {
      return (await this.#database.recountTotals?.()) === true;
    } catch (error) {
      if (this.#isClosed) return false;
      this.#logger.warn("store recount failed; the next start may read all messages", { error: errorDetail(error) });
      return false;
    }
  }
}
