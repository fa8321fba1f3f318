// Starts the writes of later batches while earlier batches are still in flight, for sinks that respond slowly.
import type { Driver, Refusal, Row, WriteOverlap } from "../driver.ts";
import type { StepsResult } from "../steps/flow-steps.ts";

/** The outcome of the first attempt to write a batch. */
export type Attempt =
  | { readonly ok: true; readonly refusals: readonly Refusal[] }
  | {
      readonly ok: false;
      readonly error: unknown;
      readonly phase: "opening" | "writing";
      /** True if the writer has backed off since the attempt began, so the failure needs no further delay. */
      readonly isStale: boolean;
    };

/** Settings and dependencies of {@link OverlappingWrites}. */
export interface OverlappingWritesOptions {
  readonly overlap: WriteOverlap;
  readonly open: (signal: AbortSignal) => Promise<Driver>;
  readonly withTimeout: <Result>(work: (signal: AbortSignal) => Promise<Result>) => Promise<Result>;
  /** False if the rows must wait for their turn, for example because the sink is failing. */
  readonly mayStart: (rows: readonly Row[]) => boolean;
}

/** An unfinished batch. */
export interface PendingBatch {
  /** Null while the rows are not all known. No later batch starts until they are, or until this batch is finished. */
  content: { readonly rows: readonly Row[]; readonly keys: ReadonlySet<string> } | null;
  attempt: Promise<Attempt> | null;
  /** The number of backoffs before the attempt began. */
  backoffs: number;
  /** True once the writer has reached the batch. */
  isClaimed: boolean;
}

/**
 * Makes only first attempts, each on its own connection. The writer still finishes the batches one by one, and retries
 * those whose attempt failed. A batch starts only if it shares no key with an unfinished batch before it, so rows with
 * the same key are written in order, also across retries.
 */
export class OverlappingWrites {
  readonly #options: OverlappingWritesOptions;
  /** Oldest first. */
  readonly #pending: PendingBatch[] = [];
  readonly #idle: Driver[] = [];
  #backoffs = 0;
  #isClosed = false;

  constructor(options: OverlappingWritesOptions) {
    this.#options = options;
  }

  /** Appends a batch. @param prepared the output of its steps; null if they run only when the writer reaches it */
  add(prepared: Promise<StepsResult> | null): PendingBatch {
    const batch: PendingBatch = { content: null, attempt: null, backoffs: 0, isClaimed: false };
    this.#pending.push(batch);
    const onPrepared = ({ rows, next }: StepsResult): void => {
      // The rows of later slices are not known yet.
      if (next !== null) return;
      const all = [...rows.keys()];
      batch.content = { rows: all, keys: new Set(all.map((row) => this.#options.overlap.keyOf(row))) };
      this.#startEligible();
    };
    prepared?.then(onPrepared, () => {
      // The batch waits for its turn, and the writer then gets the same error.
    });
    return batch;
  }

  /** Hands the oldest batch over to the writer. Returns the outcome of its attempt, or null if none was made. */
  async claim(batch: PendingBatch): Promise<Attempt | null> {
    batch.isClaimed = true;
    const attempt = await batch.attempt;
    return attempt?.ok === false ? { ...attempt, isStale: batch.backoffs !== this.#backoffs } : attempt;
  }

  /** Removes the oldest batch, whose rows are all written or rejected. */
  finishOldest(): void {
    this.#pending.shift();
    this.#startEligible();
  }

  /** Call this for each backoff. Closes the idle connections, which may be broken or have outdated secrets. */
  onBackoff(): void {
    this.#backoffs++;
    this.#closeIdle();
  }

  /** Attempts in flight end through `withTimeout`. */
  close(): void {
    this.#isClosed = true;
    this.#closeIdle();
  }

  #closeIdle(): void {
    for (const driver of this.#idle.splice(0)) driver.close();
  }

  #startEligible(): void {
    if (this.#isClosed) return;
    const earlier: ReadonlySet<string>[] = [];
    for (const batch of this.#pending.slice(0, this.#options.overlap.batchesMax)) {
      if (batch.content === null) return;
      const { rows, keys } = batch.content;
      const isWaiting = batch.attempt === null && !batch.isClaimed && rows.length > 0;
      if (isWaiting && this.#options.mayStart(rows) && earlier.every((other) => isDisjoint(keys, other))) {
        batch.backoffs = this.#backoffs;
        batch.attempt = this.#attempt(rows);
      }
      earlier.push(keys);
    }
  }

  async #attempt(rows: readonly Row[]): Promise<Attempt> {
    const used: { driver: Driver | null } = { driver: this.#idle.pop() ?? null };
    try {
      const refusals = await this.#options.withTimeout(async (signal) => {
        const driver = used.driver ?? (await this.#options.open(signal));
        if (signal.aborted) driver.close();
        signal.throwIfAborted();
        used.driver = driver;
        return driver.write(rows, signal);
      });
      if (this.#isClosed) used.driver?.close();
      else if (used.driver !== null) this.#idle.push(used.driver);
      return { ok: true, refusals };
    } catch (error) {
      used.driver?.close();
      return { ok: false, error, phase: used.driver === null ? "opening" : "writing", isStale: false };
    }
  }
}

function isDisjoint(one: ReadonlySet<string>, other: ReadonlySet<string>): boolean {
  for (const key of one) if (other.has(key)) return false;
  return true;
}
