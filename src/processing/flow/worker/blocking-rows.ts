// Decides when a writer gives up on a row whose write keeps failing: at the retry limit, or at an operator's request.
// The sink does not report which row of a write is the cause, so the write is bisected first, and only a row that fails
// alone becomes a dead letter. Without a retry limit, that row is held back instead; see held-rows.ts.
import { LimitedRetry, PartlyWritten, type Refusal, type Row } from "../driver.ts";
import { problemOf } from "../../sink/mod.ts";

/** What follows a failed write. */
export type Verdict =
  | { readonly kind: "retry" }
  /** The first `count` rows are written again in two halves. */
  | { readonly kind: "bisect"; readonly count: number }
  | { readonly kind: "hold"; readonly row: Row }
  | { readonly kind: "refuse"; readonly refusal: Refusal };

/** The result of a request to skip a message. `recovered`: the write succeeded this time, so nothing was skipped. */
export type SkipOutcome = "skipped" | "recovered" | "notBlocked" | "notConnected";

/** Whether a write failed before or after the sink had its rows. */
export type WritePhase = "opening" | "writing";

/** Counts the failed attempts of the rows that a writer is working on. */
export class BlockingRows {
  /** The request that is being retried. */
  #request: { readonly first: Row; readonly count: number; failures: number } | null = null;
  /** Rows of a request that has used up its retries. Only single rows among them are retried again. */
  readonly #suspects = new WeakSet<Row>();
  /** Where the current batch has last failed; null if it has not. */
  #failedPhase: WritePhase | null = null;
  #skip: { readonly outcome: PromiseWithResolvers<SkipOutcome>; isDone: boolean } | null = null;

  /** Gives up on the next row of this batch that fails alone. Resolves when the batch ends or is blocked again. */
  skip(): Promise<SkipOutcome> {
    if (this.#failedPhase === null) return Promise.resolve("notBlocked");
    if (this.#failedPhase === "opening") return Promise.resolve("notConnected");
    this.#skip ??= { outcome: Promise.withResolvers(), isDone: false };
    return this.#skip.outcome.promise;
  }

  get isSkipping(): boolean {
    return this.#skip !== null;
  }

  onBackoff(phase: WritePhase): void {
    this.#failedPhase = phase;
    if (phase === "opening" || this.#skip?.isDone === true) this.#endSkip("notConnected");
  }

  onBatchEnd(): void {
    this.#failedPhase = null;
    this.#request = null;
    this.#endSkip("recovered");
  }

  /** True if a row belongs to a request that has used up its retries. */
  isSuspect(row: Row | undefined): boolean {
    return row !== undefined && this.#suspects.has(row);
  }

  /**
   * @param left the rows of the failed write that are still to be written
   * @param retriesBeforeHold Infinity if no row can be held back
   */
  onFailure(error: unknown, left: readonly Row[], retriesBeforeHold: number): Verdict {
    const cause = error instanceof PartlyWritten ? error.cause : error;
    const [oldest] = left;
    if (this.#skip?.isDone === false && oldest !== undefined) {
      const count = cause instanceof LimitedRetry ? cause.rows.length : left.length;
      if (count > 1) return { kind: "bisect", count };
      this.#skip.isDone = true;
      return refuse(oldest, "skipped by an operator", error);
    }
    if (!(cause instanceof LimitedRetry)) return { kind: "retry" };
    const { retriesMax } = cause;
    const rows = cause.rows as readonly Row[];
    const [first] = rows;
    if (first === undefined) return { kind: "retry" };
    const count = rows.length;
    if (this.#request?.first !== first || this.#request.count !== count) this.#request = { first, count, failures: 0 };
    const isExhausted = ++this.#request.failures > (retriesMax === Infinity ? retriesBeforeHold : retriesMax);
    if (count > 1 && (isExhausted || this.#suspects.has(first))) {
      for (const row of rows) this.#suspects.add(row);
      return { kind: "bisect", count };
    }
    if (retriesMax === Infinity && retriesBeforeHold === Infinity) return { kind: "retry" };
    if (retriesMax === Infinity && (isExhausted || this.#suspects.has(first))) return { kind: "hold", row: first };
    return isExhausted ? refuse(first, "retry limit reached", error) : { kind: "retry" };
  }

  #endSkip(otherwise: SkipOutcome): void {
    this.#skip?.outcome.resolve(this.#skip.isDone ? "skipped" : otherwise);
    this.#skip = null;
  }
}

function refuse(row: Row, why: string, error: unknown): Verdict {
  const { text, summary } = problemOf(error);
  return { kind: "refuse", refusal: { row, reason: `${why}: ${text}`, summary: `${why}: ${summary}` } };
}
