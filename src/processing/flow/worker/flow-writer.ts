import { setMaxListeners } from "node:events";
import { type Clock, nextTurn, type Random } from "../../../foundation/base/mod.ts";
import { backoffMilliseconds } from "../../../foundation/async/mod.ts";
import { type BatchMessage, readBatch } from "../batch.ts";
import {
  AmbiguousRejection,
  type Driver,
  PartlyWritten,
  type Refusal,
  refusalIn,
  RetryLater,
  type Row,
  RowError,
  type WriteOverlap,
} from "../driver.ts";
import type { FlowSteps, StepsResult } from "../steps/flow-steps.ts";
import { isUnreachable, problemOf } from "../../sink/mod.ts";
import { unwrap } from "../retry-envelope.ts";
import type { BeginWork } from "./batch-mark.ts";
import { type BatchResult, BatchTally, type Outcome } from "./batch-tally.ts";
import { BlockingRows, type SkipOutcome, type WritePhase } from "./blocking-rows.ts";
import { HeldRows } from "./held-rows.ts";
import { OverlappingWrites, type PendingBatch } from "./overlapping-writes.ts";
import { PipelinedWrites } from "./pipelined-writes.ts";
import { DeadlineExceeded, withDeadline } from "./with-deadline.ts";

/** The result of one write attempt. */
interface Progress extends Pick<PartlyWritten, "refusals"> {
  /** Rows that are still to be written. */
  readonly left: readonly Row[];
  /** The number of rows at the start of `left` that must be written in two halves. */
  readonly suspects?: number;
  /** A row that is not in `left`, because it is to be held back. */
  readonly failing?: { readonly row: Row; readonly reason: string };
}

/** The writer's state. `paused`: a configuration error, which is retried only once a minute. */
export type WriterUpdate =
  | { readonly state: "running" }
  | {
      readonly state: "retrying" | "paused";
      /** Safe for the log and for viewers. */
      readonly error: string;
      /** The full text, which may quote payloads. Absent: `error` is the full text. */
      readonly detail?: string;
      readonly nextTryMilliseconds: number;
    };

/** Settings and dependencies of a {@link FlowWriter}. */
export interface FlowWriterOptions {
  readonly steps: FlowSteps;
  /** Opens a connection to the sink with the current secrets. */
  readonly open: (signal: AbortSignal) => Promise<Driver>;
  /** Timeout for connecting and for each write. */
  readonly timeoutMilliseconds: number;
  readonly clock: Clock;
  /** Adds jitter to the backoff between retries. */
  readonly random?: Random;
  readonly onUpdate: (update: WriterUpdate) => void;
  /** Removes the connection's secrets from an error text. Absent: it has none. */
  readonly redact?: (text: string) => string;
  /** Marks a batch while a step or the driver could crash on it. Waiting for the sink is not marked. */
  readonly workOn?: ((batch: readonly BatchMessage[]) => BeginWork) | undefined;
  /** Null or absent: one batch is in flight at a time. */
  readonly overlap?: WriteOverlap | null;
  /** True if a message that keeps failing holds back only its topic. It has no effect unless the steps allow it. */
  readonly holdsTopics?: boolean;
  /** True if senders wait to learn what has become of their messages. */
  readonly listsRows?: boolean;
}

const firstPauseMilliseconds = 100;
const pauseMillisecondsMax = 30_000;

/** Retry interval for configuration errors. More frequent attempts could make a server lock the account. */
const setupRetryMilliseconds = 60_000;

/** Upper limit for a delay that a sink requests. */
const wantedMillisecondsMax = 3_600_000;

/** The writer was closed during a write. */
export class WriterClosed extends Error {
  override readonly name = "WriterClosed";
}

/**
 * Writes the batches of one flow sequentially, which preserves message order. Failed writes are retried with
 * exponential backoff, forever unless the driver sets a limit. If the sink rejects data, the batch is bisected to
 * isolate the bad row. With `overlap`, the first attempt of a batch may start early; results are returned in order.
 */
export class FlowWriter {
  readonly held: HeldRows;
  readonly #options: FlowWriterOptions;
  readonly #closing = new AbortController();
  readonly #overlapping: OverlappingWrites | null;
  readonly #pipelined: PipelinedWrites;
  readonly #blocking = new BlockingRows();
  #driver: Driver | null = null;
  /** Marks the batch that is being written. */
  #beginWork: BeginWork | undefined;
  #failures = 0;
  /** Maximum rows per write. Reduced after repeated timeouts. */
  #rowsMax = Infinity;
  /** Consecutive attempts that timed out. */
  #consecutiveTimeouts = 0;
  /** The row that the sink has been rejecting ambiguously, and since when. */
  #rejected: { readonly row: Refusal["row"] | undefined; readonly since: number } | null = null;
  /** Ends the current backoff. */
  #wake: () => void = () => {};
  /** The last queued write. The next write starts after it. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(options: FlowWriterOptions) {
    this.#options = options;
    const { overlap = null, open, clock, steps } = options;
    const mayStart = (rows: readonly Row[]): boolean => {
      const now = clock.wallTime();
      return this.#failures === 0 && this.held.isEmpty && rows.every((row) => row.secondsLeft(now) !== 0);
    };
    const withTimeout = this.#withTimeout.bind(this);
    this.#overlapping = overlap === null ? null : new OverlappingWrites({ overlap, open, withTimeout, mayStart });
    this.#pipelined = new PipelinedWrites({
      driver: () => this.#driver,
      mayStart: (rows) => rows.length <= this.#rowsMax && mayStart(rows),
    });
    const splittingSteps = steps.holding === "messages" ? steps : null;
    this.held = new HeldRows({ open, withTimeout, clock, splittingSteps, redact: (text) => this.#redact(text) });
    // Each write in flight listens to the signal.
    if (overlap !== null) setMaxListeners(0, this.#closing.signal);
  }

  /** @throws WriterClosed */
  write(batch: Uint8Array): Promise<BatchResult> {
    const { steps, workOn } = this.#options;
    const queued = readBatch(batch);
    const beginWork = workOn?.(queued);
    const messages = queued.map(this.held.isEmpty ? unwrapped : (message) => this.held.unshared(unwrapped(message)));
    // Evaluate expressions now, while the previous batch is being written. Modules may be asynchronous, so they wait.
    const prepared = steps.hasModules ? null : steps.run(messages, beginWork);
    const pending = this.#overlapping?.add(prepared) ?? null;
    this.#pipelined.add(prepared, beginWork);
    const result = this.#last.then(() => {
      this.#beginWork = beginWork;
      return this.#writeBatch(messages, prepared, pending);
    });
    // Any other error crashes the thread, so the batch stays marked.
    this.#last = result
      .catch((error: unknown) => error instanceof WriterClosed || beginWork?.())
      .then(() => this.#blocking.onBatchEnd());
    return result;
  }

  /** Closes the time windows that are due, after the earlier batches. @throws WriterClosed */
  closeWindows(time: number): Promise<BatchResult> {
    const result = this.#last.then(() => {
      this.#closing.signal.throwIfAborted();
      const windows = this.#options.steps.takeWindowChanges(time);
      return { written: 0, filtered: 0, expired: [], dead: [], ...(windows !== null && { windows }) };
    });
    this.#last = result.catch(() => {
      // The caller handles the error.
    });
    return result;
  }

  /** Reports a fault of the setup, such as a missing library, before the first message. */
  check(load: () => Promise<void>): void {
    const check = async (): Promise<void> => {
      for (const { signal } = this.#closing; !signal.aborted;) {
        try {
          await load();
          return this.#markRecovered();
        } catch (error) {
          this.#closing.signal.throwIfAborted();
          await this.#backOff(error, "opening");
        }
      }
    };
    this.#last = this.#last.then(check).catch(() => {
      // The writer was closed.
    });
  }

  /** Skips the current backoff, if any. */
  tryNow(): void {
    this.#wake();
  }

  /** Makes a dead letter of the message whose write keeps failing. */
  skip(): Promise<SkipOutcome> {
    const outcome = this.#blocking.skip();
    if (this.#blocking.isSkipping) this.#wake();
    return outcome;
  }

  /** Aborts pending writes. Resolves when the writer is idle. */
  async close(): Promise<void> {
    this.#closing.abort(new WriterClosed());
    this.#overlapping?.close();
    this.#closeDriver();
    await this.#last;
    this.#closeDriver();
  }

  async #writeBatch(
    messages: readonly BatchMessage[],
    prepared: Promise<StepsResult> | null,
    pending: PendingBatch | null,
  ): Promise<BatchResult> {
    // A result acknowledges the oldest batch, so no batch may succeed after an aborted batch.
    this.#closing.signal.throwIfAborted();
    const tally = new BatchTally(messages, this.held, (text) => this.#redact(text));
    for (let slice: StepsResult | null = await (prepared ?? this.#runSteps(messages)); slice !== null;) {
      const { rows, next }: StepsResult = slice;
      const outcome = tally.add(slice);
      const isWritten = pending !== null && (await this.#wasWrittenEarly(pending, outcome));
      const sent = this.#pipelined.claim();
      if (!isWritten) await this.#writeRows(sent ?? [...rows.keys()], outcome, sent);
      if (next !== null) this.#closing.signal.throwIfAborted();
      slice = next === null ? null : await this.#awaitSteps(next());
    }
    this.#overlapping?.finishOldest();
    this.#pipelined.finishOldest();
    if (tally.hasHeld) this.#markRecovered();
    const { steps, listsRows = false } = this.#options;
    const { result, unwritten } = tally.finish({ listsRows });
    const births = steps.sparkplug?.births?.takeChanges() ?? [];
    const windows = steps.takeWindowChanges(undefined, unwritten);
    return { ...result, ...(windows !== null && { windows }), ...(births.length > 0 && { births }) };
  }

  /** Waits for the attempt that overlapped with earlier batches, if there was one. Backs off if it failed. */
  async #wasWrittenEarly(pending: PendingBatch, { refuse }: Outcome): Promise<boolean> {
    const attempt = (await this.#overlapping?.claim(pending)) ?? null;
    if (attempt === null) return false;
    if (attempt.ok) {
      attempt.refusals.forEach(refuse);
      return true;
    }
    this.#closing.signal.throwIfAborted();
    if (attempt.isStale || refusalIn(attempt.error) !== null) return false;
    this.#closeDriver();
    await this.#backOff(attempt.error, attempt.phase);
    return false;
  }

  /** Retries until all modules can be loaded. */
  async #runSteps(messages: readonly BatchMessage[]): Promise<StepsResult> {
    for (let failed = false; ; failed = true) {
      this.#closing.signal.throwIfAborted();
      try {
        const result = await this.#awaitSteps(this.#options.steps.run(messages, this.#beginWork));
        if (failed) this.#markRecovered();
        return result;
      } catch (error) {
        this.#closing.signal.throwIfAborted();
        await this.#backOff(error, "opening");
      }
    }
  }

  /**
   * Waits for the steps without a deadline, because a second run would process every message twice. A call that exceeds
   * the write timeout is reported, and resuming the flow then repeats only that call.
   */
  async #awaitSteps(running: Promise<StepsResult>): Promise<StepsResult> {
    const { steps, clock, timeoutMilliseconds, onUpdate } = this.#options;
    const { signal } = this.#closing;
    const closed = Promise.withResolvers<never>();
    const watch = { isLate: false, calls: steps.completedCalls };
    const check = (): void => {
      timer = clock.after(timeoutMilliseconds, check);
      const isLate = steps.completedCalls === watch.calls;
      watch.calls = steps.completedCalls;
      if (isLate === watch.isLate) return;
      watch.isLate = isLate;
      if (!isLate) return this.#markRecovered();
      this.#failures++;
      const seconds = timeoutMilliseconds / 1000;
      const error = `a module call has been running for more than ${seconds} s; still waiting`;
      onUpdate({ state: "retrying", error, nextTryMilliseconds: Infinity });
    };
    let timer = clock.after(timeoutMilliseconds, check);
    this.#wake = () => {
      if (watch.isLate && steps.completedCalls === watch.calls) steps.repeatPendingCall();
    };
    const onClosed = (): void => closed.reject(signal.reason);
    signal.addEventListener("abort", onClosed);
    try {
      const result = await Promise.race([running, closed.promise]);
      if (watch.isLate) this.#markRecovered();
      return result;
    } finally {
      timer.cancel();
      signal.removeEventListener("abort", onClosed);
      this.#wake = () => {};
    }
  }

  /** @param sent the same list if the driver has sent it ahead, so that its first attempt must have all rows */
  async #writeRows(given: readonly Row[], outcome: Outcome, sent: readonly Row[] | null = null): Promise<void> {
    for (let rows = given; ;) {
      // Check expiry before each attempt, because the sink may have been unavailable for a long time.
      if (rows !== sent) rows = this.#withoutExpired(rows, outcome);
      if (rows !== sent && !this.held.isEmpty) rows = rows.filter((row) => !outcome.hold(row));
      if (rows.length === 0) return;
      const some = rows !== sent && rows.length > this.#rowsMax ? rows.slice(0, this.#rowsMax) : rows;
      const result = await this.#try(some, rows === sent ? undefined : this.#beginWork);
      if (result instanceof RowError) {
        await this.#writeHalves(some, result, outcome);
        rows = rows.slice(some.length);
      } else {
        for (const refusal of result.refusals) outcome.refuse(refusal);
        const { left, suspects = 0, failing } = result;
        if (failing !== undefined) outcome.hold(failing.row, failing.reason);
        if (suspects > 0) {
          await this.#writeRows(left.slice(0, suspects >> 1), outcome);
          await this.#writeRows(left.slice(suspects >> 1, suspects), outcome);
        }
        rows = [...left.slice(suspects), ...rows.slice(some.length)];
      }
    }
  }

  /** Bisects rows that the sink rejected, until the bad row is isolated and refused. */
  async #writeHalves(rows: readonly Row[], refusal: RowError, outcome: Outcome): Promise<void> {
    const [first, second] = rows;
    if (first !== undefined && second === undefined) {
      return outcome.refuse({ row: first, reason: refusal.message, summary: problemOf(refusal).summary });
    }
    const half = rows.length >> 1;
    await this.#writeRows(rows.slice(0, half), outcome);
    return this.#writeRows(rows.slice(half), outcome);
  }

  /** [MQTT-3.3.2-5] An expired message is not forwarded. */
  #withoutExpired(rows: readonly Row[], { expire }: Outcome): readonly Row[] {
    const now = this.#options.clock.wallTime();
    const isExpired = (row: Row): boolean => row.secondsLeft(now) === 0;
    if (!rows.some(isExpired)) return rows;
    for (const row of rows) if (isExpired(row)) expire(row);
    return rows.filter((row) => !isExpired(row));
  }

  /**
   * Makes one write attempt. Returns the progress, after a backoff if the attempt failed. Returns a RowError if the
   * sink rejected the data and wrote nothing.
   * @param beginWork absent if the driver has already encoded the rows, because a mark costs two system calls
   */
  async #try(rows: readonly Row[], beginWork: BeginWork | undefined): Promise<Progress | RowError> {
    const { clock, timeoutMilliseconds } = this.#options;
    this.#closing.signal.throwIfAborted();
    const begin = clock.now();
    if (this.#driver?.isLost === true) this.#closeDriver();
    const attempt: { writing: ReturnType<Driver["write"]> | null } = { writing: null };
    try {
      const refusals = await this.#withTimeout(async (signal) => {
        const driver = this.#driver ?? (await this.#open(signal));
        const endWork = beginWork?.();
        try {
          attempt.writing = driver.write(rows, signal);
        } finally {
          endWork?.();
        }
        return attempt.writing;
      });
      this.#markRecovered();
      this.#consecutiveTimeouts = 0;
      // Grow cautiously: twice the rows may take twice as long, and a write that times out may cause duplicates.
      const isQuick = clock.now() - begin < timeoutMilliseconds / 2;
      const more = isQuick ? rows.length : Math.ceil(rows.length / 8);
      this.#rowsMax = Math.max(this.#rowsMax, rows.length + more);
      return { left: [], refusals };
    } catch (cause) {
      const error = cause instanceof DeadlineExceeded ? await partialResultOr(attempt.writing, cause) : cause;
      this.#closing.signal.throwIfAborted();
      const refusal = refusalIn(error);
      if (refusal !== null) {
        this.#markRecovered();
        return refusal;
      }
      const progress = error instanceof PartlyWritten ? progressOf(rows, error) : { left: rows, refusals: [] };
      const overdue = this.#overdueIn(error);
      if (overdue.length > 0) {
        this.#markRecovered();
        const rejected = new Set(overdue.map(({ row }) => row));
        return {
          left: progress.left.filter((row) => !rejected.has(row)),
          refusals: [...progress.refusals, ...overdue],
        };
      }
      const isStuck = progress.left.length === rows.length;
      this.#consecutiveTimeouts = cause instanceof DeadlineExceeded && isStuck ? this.#consecutiveTimeouts + 1 : 0;
      // Halve the write size, or the same rows would time out forever.
      if (this.#consecutiveTimeouts > 1) this.#rowsMax = Math.max(1, rows.length >> 1);
      this.#closeDriver();
      // An HTTP sink connects during its write.
      if (attempt.writing !== null && !(isStuck && isUnreachable(error)))
        return this.#afterFailedWrite(error, rows, progress);
      await this.#backOff(error, "opening");
      return progress;
    }
  }

  /** Backs off, unless the rows have failed too often. */
  async #afterFailedWrite(error: unknown, rows: readonly Row[], progress: Progress): Promise<Progress> {
    const holdsTopics = this.#options.holdsTopics === true && this.#options.steps.holding !== "never";
    const wasSuspect = this.#blocking.isSuspect(progress.left[0]);
    const verdict = this.#blocking.onFailure(
      error,
      progress.left,
      holdsTopics ? this.held.retriesBeforeHold : Infinity,
    );
    // The search for the cause starts a new backoff, which grows again if the sink takes no other topic either.
    if (holdsTopics && verdict.kind !== "retry" && !wasSuspect) this.#failures = Math.min(this.#failures, 1);
    if (verdict.kind === "refuse") {
      this.#markRecovered();
      const { refusal } = verdict;
      return { left: progress.left.filter((row) => row !== refusal.row), refusals: [...progress.refusals, refusal] };
    }
    if (verdict.kind === "bisect") return { ...progress, suspects: verdict.count };
    // The sink is making progress, so reset the backoff.
    if (progress.left.length < rows.length) this.#failures = 0;
    await this.#backOff(error, "writing");
    if (verdict.kind === "retry" || this.#blocking.isSkipping) return progress;
    const failing = { row: verdict.row, reason: this.#redact(problemOf(error).text) };
    return { ...progress, left: progress.left.filter((row) => row !== failing.row), failing };
  }

  /** Returns the ambiguously rejected rows whose grace period is over. Any other error restarts the period. */
  #overdueIn(error: unknown): readonly Refusal[] {
    const cause = error instanceof PartlyWritten ? error.cause : error;
    if (!(cause instanceof AmbiguousRejection)) {
      this.#rejected = null;
      return [];
    }
    const now = this.#options.clock.now();
    const row = cause.refusals[0]?.row;
    if (this.#rejected === null || this.#rejected.row !== row) this.#rejected = { row, since: now };
    return now - this.#rejected.since < cause.graceMilliseconds ? [] : cause.refusals;
  }

  /** Closes a driver that connects after the timeout, because another attempt or writer may have started. */
  async #open(signal: AbortSignal): Promise<Driver> {
    const driver = await this.#options.open(signal);
    if (signal.aborted) driver.close();
    signal.throwIfAborted();
    this.#driver = driver;
    return driver;
  }

  #markRecovered(): void {
    if (this.#failures === 0) return;
    this.#failures = 0;
    this.#options.onUpdate({ state: "running" });
  }

  /** @param phase while opening, neither the sink nor a module has seen a message that it could quote */
  async #backOff(cause: unknown, phase: WritePhase): Promise<void> {
    this.#blocking.onBackoff(phase);
    this.#overlapping?.onBackoff();
    const { text, summary, isPermanent } = problemOf(cause);
    const detail = this.#redact(text);
    const error = phase === "opening" ? detail : this.#redact(summary);
    const failure = cause instanceof PartlyWritten ? cause.cause : cause;
    const wanted = failure instanceof RetryLater ? Math.min(failure.milliseconds, wantedMillisecondsMax) : 0;
    const growing = backoffMilliseconds(
      this.#failures,
      [firstPauseMilliseconds, pauseMillisecondsMax],
      this.#options.random,
    );
    const milliseconds = isPermanent ? setupRetryMilliseconds : Math.max(wanted, growing);
    this.#failures++;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wake = resolve;
    const timer = this.#options.clock.after(milliseconds, resolve);
    this.#closing.signal.addEventListener("abort", this.#wake);
    this.#options.onUpdate({
      state: isPermanent ? "paused" : "retrying",
      error,
      ...(detail === error ? {} : { detail }),
      nextTryMilliseconds: milliseconds,
    });
    await promise;
    timer.cancel();
    this.#closing.signal.removeEventListener("abort", this.#wake);
    this.#wake = () => {};
  }

  #withTimeout<Result>(work: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    const { clock, timeoutMilliseconds: milliseconds } = this.#options;
    return withDeadline(work, { clock, milliseconds, closing: this.#closing.signal });
  }

  #redact(text: string): string {
    return this.#options.redact?.(text) ?? text;
  }

  #closeDriver(): void {
    this.#driver?.close();
    this.#driver = null;
  }
}

function unwrapped(message: BatchMessage): BatchMessage {
  const content = unwrap(message.publication);
  return content === null ? message : { number: message.number, ...content };
}

function progressOf(rows: readonly Row[], { done, refusals }: PartlyWritten): Progress {
  return { left: rows.filter((row) => !done.has(row)), refusals };
}

/** After a timeout, gives the aborted driver one turn to report partial progress. */
function partialResultOr(writing: ReturnType<Driver["write"]> | null, late: DeadlineExceeded): Promise<unknown> {
  const ended = writing?.then(
    () => late,
    (error: unknown) => (error instanceof PartlyWritten ? error : late),
  );
  return Promise.race([ended ?? late, nextTurn().then(() => late)]);
}
