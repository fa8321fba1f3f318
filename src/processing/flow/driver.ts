// The interface between the flow writer and the sinks, and the errors that control retries.
import type { Publication } from "../../storage/store/mod.ts";

/** The output of a flow for one message: the values of the sink's expressions, by name. */
export interface Row {
  /** The message number, which is stable across retries. A `bigint` if a step created the message. */
  readonly id: number | bigint;
  /** The position of the message in the flow's queue. Unlike `id`, it is new when a dead letter is retried. */
  readonly number?: number;
  /** The message after all steps. Its `receivedAt` is in milliseconds since 1970. */
  readonly message: Publication;
  /** A number that a double cannot hold is a `bigint` or an `ExactNumber`, which `JSON.stringify` writes exactly. */
  readonly values: Readonly<Record<string, unknown>>;
  /** True for a dead letter that is retried. It may be older than rows that are already written. */
  readonly isRetry?: boolean;
  /** Remaining seconds of the Message Expiry Interval, or -1 for none. Cheaper than reading `message`. */
  secondsLeft(wallTime: number): number;
}

/** A row that the sink rejects permanently. */
export interface Refusal {
  readonly row: Row;
  /** Stored with the dead letter. It may quote the payload. */
  readonly reason: string;
  /** Replaces the reason in the log and for viewers, so it must not depend on the payload. Default: a generic text. */
  readonly summary?: string;
  /** The row was left out on purpose. It counts as filtered, and does not become a dead letter. */
  readonly isSkipped?: boolean;
  /**
   * The sink cannot take the row yet, but it takes others. The row moves to the end of the flow's queue, and returns as
   * a retry. A driver that defers all rows of a write must delay its result, or the flow would spin.
   */
  readonly isDeferred?: boolean;
}

/**
 * An open connection to a sink. It writes one batch at a time, in order. The message of an error from `write` is never
 * logged: the log gets the error's code, or the text that `withSummary` attached.
 */
export interface Driver {
  /**
   * Resolves when the sink has durably stored all rows, except the returned refusals.
   *
   * After any error other than RowError, the driver is closed and a new driver retries the rows: with backoff, or once
   * a minute after a SetupError. After PartlyWritten, only the remaining rows are retried. A driver may also throw
   * PartlyWritten immediately after `signal` aborts.
   * @throws RowError if the sink rejected an unidentified row and wrote none
   */
  write(rows: readonly Row[], signal: AbortSignal): Promise<readonly Refusal[]>;
  /** True if the server has closed the connection since the last write, for example after an idle timeout. */
  readonly isLost?: boolean;
  /** Closes the connection immediately, even during a write. */
  close(): void;
}

/** Lets a flow write several batches at a time. Only for sinks in which a repeated write changes nothing. */
export interface WriteOverlap {
  /** Maximum number of batches in flight. */
  readonly batchesMax: number;
  /** Rows with the same key are written in order. */
  readonly keyOf: (row: Row) => string;
}

/** The sink permanently rejects the data of a row, such as a string in a numeric column or a value that is too long. */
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

export { SetupError } from "../../foundation/outbound/mod.ts";

/** The sink has durably stored some of the rows. The others must be retried. */
export class PartlyWritten extends Error {
  override readonly name = "PartlyWritten";
  /** Rows that need no retry. */
  readonly done: ReadonlySet<Row>;
  /** The rows in `done` that the sink rejected permanently. */
  readonly refusals: readonly Refusal[];

  constructor(cause: Error, done: ReadonlySet<Row>, refusals: readonly Refusal[]) {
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
  readonly refusals: readonly Refusal[];
  readonly graceMilliseconds: number;

  constructor(refusals: readonly Refusal[], graceMilliseconds: number) {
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

/** The sink failed to write these rows, possibly because of one of them. */
export class LimitedRetry extends Error {
  override readonly name = "LimitedRetry";
  /** The rows of the failed request. They precede the other rows that are still to be written. */
  readonly rows: readonly Row[];
  /** Infinity if no row becomes a dead letter. */
  readonly retriesMax: number;

  constructor(cause: Error, rows: readonly Row[], retriesMax: number) {
    super(cause.message, { cause });
    this.rows = rows;
    this.retriesMax = retriesMax;
  }
}

/** Settings for opening a connection, with secrets resolved. */
export interface ConnectionSettings<Connection> {
  readonly connection: Connection;
  readonly signal: AbortSignal;
}

/** Settings for opening a driver. */
export interface DriverSettings<Connection, Target> extends ConnectionSettings<Connection> {
  readonly flow: string;
  readonly target: Target;
}
