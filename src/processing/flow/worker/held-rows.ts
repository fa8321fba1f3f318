// The thread side of holding back a topic whose oldest message keeps failing. The rows of that topic wait here, and
// their messages stay unacknowledged in the flow's queue. The shard decides when they are retried; see held-topics.ts.
import { assert, type Clock } from "../../../foundation/base/mod.ts";
import type { BatchMessage } from "../batch.ts";
import { type Driver, PartlyWritten, type Refusal, refusalIn, type Row } from "../driver.ts";
import { problemOf } from "../../sink/mod.ts";
import type { FlowSteps, StepsResult } from "../steps/flow-steps.ts";
import { StepRow } from "../steps/step-message.ts";
import { type DeadMessage, deadMessageOf, type Rejection, withoutValues } from "./dead-message.ts";
import { DeadlineExceeded } from "./with-deadline.ts";

/** The failed write of a held message. */
export interface HeldFailure {
  /** It may quote the payload. */
  readonly reason: string;
  /** The dead letter that a skip makes. It has only the parts that are not written. */
  readonly ifSkipped: DeadMessage;
}

/** A message of a batch that is held back. */
export interface HeldMessage {
  readonly index: number;
  /** The memory that the message keeps alive in the flow thread. */
  readonly bytes: number;
  /** Null if the message only waits for its topic. */
  readonly failure: HeldFailure | null;
}

/** Writes or gives up the oldest held messages of one topic. */
export interface HeldRequest {
  readonly action: "write" | "forget";
  readonly numbers: readonly number[];
}

/** The result of a write. Indexes refer to the numbers of the request. */
export interface HeldResult {
  /** This many messages from the start are written, expired or dead. */
  readonly finished: number;
  readonly expired: readonly number[];
  readonly dead: readonly DeadMessage[];
  /** The failure of the next message; null if all messages are finished or no write has failed. */
  readonly failure: HeldFailure | null;
}

/** Dependencies of {@link HeldRows}. */
export interface HeldRowsOptions {
  readonly open: (signal: AbortSignal) => Promise<Driver>;
  readonly withTimeout: <Result>(work: (signal: AbortSignal) => Promise<Result>) => Promise<Result>;
  readonly redact: (text: string) => string;
  readonly clock: Clock;
  /** Present if the steps split messages and have no state. They then run again when a waiting message is due. */
  readonly splittingSteps: FlowSteps | null;
}

/** Retries that block the whole flow: about six seconds, or less if the sink is known to fail for some topics. */
const blockingRetries = { first: 6, further: 2 } as const;

/** With this many rows in memory, another failing message blocks the whole flow. */
const heldRowsMax = 100_000;

/** A retry includes no further message once it has this many rows. */
const rowsPerRetryMax = 10_000;

/** What is left to do for one message. */
interface Entry {
  readonly message: BatchMessage;
  /** The unwritten rows, in order. Null until the steps run again, because the parts may not fit in memory. */
  rows: Set<StepRow> | null;
  /** They become dead letters when the message is finished. */
  readonly rejections: Rejection[];
  isExpired: boolean;
}

/** The held messages of a flow, with their unwritten rows. */
export class HeldRows {
  readonly #options: HeldRowsOptions;
  /** By message number. */
  readonly #entries = new Map<number, Entry>();
  readonly #countsByTopic = new Map<string, number>();
  /** The buffers whose size was reported with an earlier message. */
  readonly #counted = new WeakSet<ArrayBufferLike>();
  /** Halved after a timeout, and doubled after a retry without failure. */
  #rowsPerWrite = rowsPerRetryMax;

  constructor(options: HeldRowsOptions) {
    this.#options = options;
  }

  /** Infinity if no further topic can be held back. */
  get retriesBeforeHold(): number {
    if (this.isEmpty) return blockingRetries.first;
    let rows = 0;
    for (const entry of this.#entries.values()) rows += entry.rows?.size ?? 0;
    return rows < heldRowsMax ? blockingRetries.further : Infinity;
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  holdsTopicOf({ publication }: BatchMessage): boolean {
    return this.#countsByTopic.has(publication.topic.name);
  }

  /** Copies a message that is likely to be held, so that its row does not keep the whole batch alive. */
  unshared(message: BatchMessage): BatchMessage {
    return this.holdsTopicOf(message) ? { ...message, publication: message.publication.copy() } : message;
  }

  /** Holds one row of a message. Call {@link complete} for the message at the end of its batch. */
  add(message: BatchMessage, row: Row): void {
    assert(row instanceof StepRow, "only the rows of the steps are held");
    if (!this.#entries.has(message.number)) {
      const topic = message.publication.topic.name;
      const earlier = this.#countsByTopic.get(topic) ?? 0;
      const rows = earlier > 0 && this.#options.splittingSteps !== null ? null : new Set<StepRow>();
      this.#entries.set(message.number, { message, rows, rejections: [], isExpired: false });
      this.#countsByTopic.set(topic, earlier + 1);
    }
    this.#get(message.number).rows?.add(row);
  }

  /**
   * Describes a held message for the shard.
   * @param rejections the parts of the message that its batch has rejected
   * @param reason why its write has failed; undefined if it only waits for its topic
   */
  complete(
    { number, publication }: BatchMessage,
    rejections: readonly Rejection[],
    reason: string | undefined,
  ): Omit<HeldMessage, "index"> {
    const entry = this.#get(number);
    if (entry.rows !== null) for (const rejection of rejections) entry.rejections.push(rejection);
    const { buffer } = publication.bytes;
    let bytes = this.#counted.has(buffer) ? 0 : buffer.byteLength;
    this.#counted.add(buffer);
    for (const row of entry.rows ?? []) bytes += row.message.keptBytes;
    return { bytes, failure: reason === undefined ? null : this.#failureOf(entry, reason) };
  }

  forget(numbers: readonly number[]): void {
    for (const number of numbers) {
      const topic = this.#get(number).message.publication.topic.name;
      const left = (this.#countsByTopic.get(topic) ?? 0) - 1;
      this.#entries.delete(number);
      if (left > 0) this.#countsByTopic.set(topic, left);
      else this.#countsByTopic.delete(topic);
    }
  }

  /** Makes one attempt on a connection of its own, so that the other topics do not wait for it. */
  async write(numbers: readonly number[]): Promise<HeldResult> {
    const { clock, redact } = this.#options;
    const entries = numbers.map((number) => this.#get(number));
    const due: Row[] = [];
    for (const entry of entries) {
      if (due.length >= rowsPerRetryMax) break;
      const rows = (entry.rows ??= await this.#split(entry));
      for (const row of rows) {
        if (row.secondsLeft(clock.wallTime()) === 0) entry.isExpired = rows.delete(row);
        else due.push(row);
      }
    }
    const reason = await this.#writeRows(due, this.#rowsPerWrite);
    if (reason === null) this.#rowsPerWrite = Math.min(2 * this.#rowsPerWrite, rowsPerRetryMax);
    const next = entries.find(({ rows }) => rows?.size !== 0);
    const finished = next === undefined ? entries : entries.slice(0, entries.indexOf(next));
    this.forget(numbers.slice(0, finished.length));
    return {
      finished: finished.length,
      expired: finished.flatMap(({ isExpired, rejections }, index) =>
        isExpired && rejections.length === 0 ? [index] : [],
      ),
      dead: finished.flatMap(({ message, rejections }, index) =>
        rejections.length === 0 ? [] : [deadMessageOf(index, message, rejections, redact)],
      ),
      failure: next === undefined || reason === null ? null : this.#failureOf(next, redact(reason)),
    };
  }

  /** Runs the steps on a message whose rows were not kept. */
  async #split({ message, rejections }: Entry): Promise<Set<StepRow>> {
    const { splittingSteps } = this.#options;
    assert(splittingSteps !== null, "rows are kept unless the steps can run again");
    const rows = new Set<StepRow>();
    let slice: StepsResult | undefined = await splittingSteps.run([message]);
    for (; slice !== undefined; slice = await slice.next?.()) {
      for (const failure of slice.failures) rejections.push(withoutValues(failure));
      for (const row of slice.rows.keys()) rows.add(row as StepRow);
    }
    return rows;
  }

  /** Writes `count` rows at a time, up to the first failure. Returns its reason, or null. */
  async #writeRows(rows: readonly Row[], count: number): Promise<string | null> {
    for (let start = 0; start < rows.length; start += count) {
      const reason = await this.#attempt(rows.slice(start, start + count));
      if (reason !== null) return reason;
    }
    return null;
  }

  /** Returns why some rows need another attempt, or null. */
  async #attempt(rows: readonly Row[]): Promise<string | null> {
    const { open, withTimeout } = this.#options;
    let refusals: readonly Refusal[];
    try {
      refusals = await withTimeout(async (signal) => {
        const driver = await open(signal);
        // A database driver does not watch the signal.
        const close = (): void => driver.close();
        signal.addEventListener("abort", close);
        try {
          signal.throwIfAborted();
          return await driver.write(rows, signal);
        } finally {
          signal.removeEventListener("abort", close);
          close();
        }
      });
    } catch (error) {
      const { text: reason } = problemOf(error);
      const half = Math.ceil(rows.length / 2);
      if (error instanceof PartlyWritten) this.#settle(error.done as ReadonlySet<Row>, error.refusals);
      if (error instanceof DeadlineExceeded) this.#rowsPerWrite = half;
      if (refusalIn(error) === null) return reason;
      if (rows.length > 1) return this.#writeRows(rows, half);
      refusals = rows.map((row) => ({ row, reason }));
    }
    this.#settle(rows, refusals);
    return refusals.find(({ isDeferred }) => isDeferred === true)?.reason ?? null;
  }

  /** Removes the rows that the sink has written or rejected. A deferred row stays. */
  #settle(rows: Iterable<Row>, refusals: readonly Refusal[]): void {
    const byRow = new Map(refusals.map((refusal) => [refusal.row, refusal]));
    for (const row of rows) {
      assert(row instanceof StepRow, "a driver reports only rows that it was given");
      const [entry, refusal] = [this.#get(row.number), byRow.get(row)];
      if (refusal?.isDeferred !== true) entry.rows?.delete(row);
      if (refusal === undefined || refusal.isDeferred === true || refusal.isSkipped === true) continue;
      entry.rejections.push(withoutValues({ message: row.input, reason: refusal.reason }));
    }
  }

  #failureOf({ message, rows, rejections }: Entry, reason: string): HeldFailure {
    const skipped = Array.from(rows ?? [], ({ input }) => ({
      message: input,
      reason: `skipped by an operator: ${reason}`,
    }));
    return { reason, ifSkipped: deadMessageOf(0, message, [...rejections, ...skipped], this.#options.redact) };
  }

  #get(number: number): Entry {
    const entry = this.#entries.get(number);
    assert(entry !== undefined, "the shard names only held messages");
    return entry;
  }
}
