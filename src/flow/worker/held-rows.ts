// The thread side of holding back a topic whose oldest message keeps failing. The rows of that topic wait here, and
// their messages stay unacknowledged in the flow's queue. The shard decides when they are retried; see held-topics.ts.
import { assert, type Clock } from "../../base/mod.ts";
import type { BatchMessage } from "../batch.ts";
import { type Driver, PartlyWritten, type Refusal, refusalIn, type Row } from "../driver.ts";
import { problemOf } from "../problem.ts";
import type { DeadMessage } from "./dead-message.ts";

/** A message of a batch that is held back. */
export interface HeldMessage {
  readonly index: number;
  /** The memory that the message keeps alive in the flow thread. */
  readonly bytes: number;
  /** Why its write has failed; empty if it only waits for its topic. It may quote the payload. */
  readonly reason: string;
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
  /** Why the other messages are not finished. It may quote payloads. */
  readonly reason: string;
}

/** Dependencies of {@link HeldRows}. */
export interface HeldRowsOptions {
  readonly open: (signal: AbortSignal) => Promise<Driver>;
  readonly withTimeout: <Result>(work: (signal: AbortSignal) => Promise<Result>) => Promise<Result>;
  readonly redact: (text: string) => string;
  readonly clock: Clock;
}

/** Retries that block the whole flow: about six seconds, or less if the sink is known to fail for some topics. */
const blockingRetries = { first: 6, further: 2 } as const;

/** The held rows of a flow that makes at most one row of each message. */
export class HeldRows {
  readonly #options: HeldRowsOptions;
  /** By message number. */
  readonly #rows = new Map<number, { readonly topic: string; readonly row: Row }>();
  readonly #countsByTopic = new Map<string, number>();
  /** The buffers whose size was reported with an earlier message. */
  readonly #counted = new WeakSet<ArrayBufferLike>();

  constructor(options: HeldRowsOptions) {
    this.#options = options;
  }

  get retriesBeforeHold(): number {
    return this.isEmpty ? blockingRetries.first : blockingRetries.further;
  }

  get isEmpty(): boolean {
    return this.#rows.size === 0;
  }

  holdsTopicOf({ publication }: BatchMessage): boolean {
    return this.#countsByTopic.has(publication.topic.name);
  }

  /** Copies a message that is likely to be held, so that its row does not keep the whole batch alive. */
  unshared(message: BatchMessage): BatchMessage {
    return this.holdsTopicOf(message) ? { ...message, publication: message.publication.copy() } : message;
  }

  /** Returns {@link HeldMessage.bytes}. */
  add({ number, publication }: BatchMessage, row: Row): number {
    assert(!this.#rows.has(number), "a held message has one row");
    const topic = publication.topic.name;
    this.#rows.set(number, { topic, row });
    this.#countsByTopic.set(topic, (this.#countsByTopic.get(topic) ?? 0) + 1);
    const { buffer } = publication.bytes;
    const bufferBytes = this.#counted.has(buffer) ? 0 : buffer.byteLength;
    this.#counted.add(buffer);
    return bufferBytes + row.message.keptBytes;
  }

  forget(numbers: readonly number[]): void {
    for (const number of numbers) {
      const { topic } = this.#get(number);
      const left = (this.#countsByTopic.get(topic) ?? 0) - 1;
      this.#rows.delete(number);
      if (left > 0) this.#countsByTopic.set(topic, left);
      else this.#countsByTopic.delete(topic);
    }
  }

  /** Makes one attempt on a connection of its own, so that the other topics do not wait for it. */
  async write(numbers: readonly number[]): Promise<HeldResult> {
    const { clock, redact } = this.#options;
    const rows = numbers.map((number) => this.#get(number).row);
    const now = clock.wallTime();
    const { left, refusals, reason } = await this.#attempt(rows.filter((row) => row.secondsLeft(now) !== 0));
    const finished = left === undefined ? rows : rows.slice(0, rows.indexOf(left));
    this.forget(numbers.slice(0, finished.length));
    const dead = refusals.map((refusal) => ({ index: finished.indexOf(refusal.row), reason: redact(refusal.reason) }));
    return {
      finished: finished.length,
      expired: finished.flatMap((row, index) => (row.secondsLeft(now) === 0 ? [index] : [])),
      dead: dead.filter(({ index }) => index >= 0),
      reason: redact(reason),
    };
  }

  /** `left` is the first row that needs another attempt. */
  async #attempt(
    rows: readonly Row[],
  ): Promise<{ left?: Row | undefined; refusals: readonly Refusal[]; reason: string }> {
    const { open, withTimeout } = this.#options;
    const [first] = rows;
    if (first === undefined) return { refusals: [], reason: "" };
    try {
      const refusals = await withTimeout(async (signal) => {
        const driver = await open(signal);
        try {
          signal.throwIfAborted();
          return await driver.write(rows, signal);
        } finally {
          driver.close();
        }
      });
      return { refusals, reason: "" };
    } catch (error) {
      const { text: reason } = problemOf(error);
      if (error instanceof PartlyWritten) {
        return { left: rows.find((row) => !error.done.has(row)), refusals: error.refusals, reason };
      }
      const isRejected = rows.length === 1 && refusalIn(error) !== null;
      return isRejected ? { refusals: [{ row: first, reason }], reason } : { left: first, refusals: [], reason };
    }
  }

  #get(number: number): { readonly topic: string; readonly row: Row } {
    const held = this.#rows.get(number);
    assert(held !== undefined, "the shard names only held messages");
    return held;
  }
}
