// The errors with which a driver controls retries.
import type { SinkRefusal, SinkRow } from "./sink.ts";

/**
 * The sink permanently rejects the data of a row, such as a string in a numeric column, and has written no row. The
 * flow bisects the batch, and makes a dead letter of each row that is rejected alone.
 */
export class RowError extends Error {
  override readonly name = "RowError";
}

/**
 * Returns the error as a RowError if the data caused it, otherwise null. JavaScript throws a RangeError for data that
 * cannot be serialized: nesting that is too deep, or a string that is too long. RangeErrors from Node.js have a code
 * and concern settings.
 */
export function refusalIn(error: unknown): RowError | null {
  if (error instanceof RowError) return error;
  return error instanceof RangeError && !("code" in error) ? new RowError(error.message, { cause: error }) : null;
}

/** The sink has durably stored some of the rows. The others must be retried. */
export class PartlyWritten extends Error {
  override readonly name = "PartlyWritten";
  /** Rows that need no retry. */
  readonly done: ReadonlySet<SinkRow>;
  /** The rows in `done` that the sink rejected permanently. */
  readonly refusals: readonly SinkRefusal[];

  constructor(cause: Error, done: ReadonlySet<SinkRow>, refusals: readonly SinkRefusal[]) {
    super(cause.message, { cause });
    this.done = done;
    this.refusals = refusals;
  }
}

/**
 * The sink rejected rows with a code that may be temporary or permanent. The writer retries them, and turns them into
 * dead letters if the first of them is still rejected after the grace period.
 */
export class AmbiguousRejection extends Error {
  override readonly name = "AmbiguousRejection";
  readonly refusals: readonly SinkRefusal[];
  readonly graceMilliseconds: number;

  constructor(refusals: readonly SinkRefusal[], graceMilliseconds: number) {
    super(refusals[0]?.reason);
    this.refusals = refusals;
    this.graceMilliseconds = graceMilliseconds;
  }
}

/** The sink asks for a delay before the next attempt. */
export class RetryLater extends Error {
  override readonly name = "RetryLater";
  readonly milliseconds: number;

  constructor(message: string, milliseconds: number) {
    super(message);
    this.milliseconds = milliseconds;
  }
}

/**
 * The sink failed to write these rows, possibly because of one of them. After `retriesMax` retries, the flow bisects
 * them, and makes a dead letter of a row that fails alone. Without a limit, `Sink.holdsTopics` decides whether that row
 * holds back its topic or the whole flow.
 */
export class LimitedRetry extends Error {
  override readonly name = "LimitedRetry";
  /** The rows of the failed request. They precede the other rows that are still to be written. */
  readonly rows: readonly SinkRow[];
  /** Infinity if no row becomes a dead letter. */
  readonly retriesMax: number;

  constructor(cause: Error, rows: readonly SinkRow[], retriesMax: number) {
    super(cause.message, { cause });
    this.rows = rows;
    this.retriesMax = retriesMax;
  }
}
