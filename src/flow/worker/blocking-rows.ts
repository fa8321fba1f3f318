// Decides when a writer gives up on a row whose write keeps failing. The sink does not say which row of a write is the
// cause, so the write is bisected first, and only a row that fails alone becomes a dead letter.
import { LimitedRetry, PartlyWritten, type Refusal, type Row } from "../driver.ts";
import { problemOf } from "../problem.ts";

/** What follows a failed write. */
export type Verdict =
  | { readonly kind: "retry" }
  /** The first `count` rows are written again in two halves. */
  | { readonly kind: "bisect"; readonly count: number }
  | { readonly kind: "refuse"; readonly refusal: Refusal };

/** Counts the failed attempts of the rows that a writer is working on. */
export class BlockingRows {
  /** The request that is being retried. */
  #request: { readonly first: Row; readonly count: number; failures: number } | null = null;
  /** Rows of a request that has used up its retries. Only single rows among them are retried again. */
  readonly #suspects = new WeakSet<Row>();

  onFailure(error: unknown): Verdict {
    const cause = error instanceof PartlyWritten ? error.cause : error;
    if (!(cause instanceof LimitedRetry)) return { kind: "retry" };
    const { rows, retriesMax } = cause;
    const [first] = rows;
    if (first === undefined) return { kind: "retry" };
    const count = rows.length;
    if (this.#request?.first !== first || this.#request.count !== count) this.#request = { first, count, failures: 0 };
    const isExhausted = ++this.#request.failures > retriesMax;
    if (count > 1 && (isExhausted || this.#suspects.has(first))) {
      for (const row of rows) this.#suspects.add(row);
      return { kind: "bisect", count };
    }
    return isExhausted ? refuse(first, "retry limit reached", error) : { kind: "retry" };
  }
}

function refuse(row: Row, why: string, error: unknown): Verdict {
  const { text, summary } = problemOf(error);
  return { kind: "refuse", refusal: { row, reason: `${why}: ${text}`, summary: `${why}: ${summary}` } };
}
