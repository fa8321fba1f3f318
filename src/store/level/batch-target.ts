import type { EventTarget } from "../events/apply-events.ts";
import { EventType } from "../events/event-type.ts";
import type { Redirects } from "../events/redirects.ts";
import { KeySpace } from "../events/store-keys.ts";
import type { BodyCounts } from "../events/body-counts.ts";
import type { Database } from "./open-database.ts";
import type { ForwardedEntry } from "./read-forwarded.ts";
import type { ValueChecksummer } from "./sealed-value.ts";
import type { WriteBatch, WriteBatches } from "./write-batch.ts";

/** Counter that numbers forwarded messages. */
export interface ForwardedNumbers {
  last: number;
}

/** State shared by all batches. */
export interface BatchCounts {
  readonly bodies: BodyCounts;
  readonly forwardedMessages: ForwardedNumbers;
  readonly redirects: Redirects;
  readonly batches: WriteBatches;
  readonly sealer: ValueChecksummer;
}

/** Collects the changes of one commit in a write batch. The batch can be rebuilt after a failed write. */
export class BatchTarget implements EventTarget {
  /** Sessions that ended in this commit. */
  readonly ended: number[] = [];
  /** Number of queue entries and bodies added. */
  added = 0;
  /** Number of queue entries and bodies deleted. */
  deleted = 0;
  /** True if the batch has an `expired` event. */
  hasExpired = false;
  /** See {@link EventTarget.streamEvent}; `own` if the batch has both kinds. */
  streamEvents: "own" | "cursor" | null = null;
  readonly redirects: Redirects;
  /** The redirects before this commit, from which a retry starts. */
  readonly #redirectsBefore: Redirects["all"];
  readonly #counts: BodyCounts;
  readonly #batches: WriteBatches;
  readonly #batch: WriteBatch;
  readonly #sealer: ValueChecksummer;
  /** Result of each body release. A retry replays the results, so reference counts change only once. */
  readonly #released: boolean[];
  readonly #isRetry: boolean;
  #next = 0;
  /** Numbers of the forwarded messages, in order. A retry reuses them. */
  readonly #forwardedMessages: ForwardedEntry[];
  #nextForwarded = 0;
  readonly #numbers: ForwardedNumbers;

  /** @param failed the failed attempt that this batch retries */
  constructor(database: Database, counts: BatchCounts, failed: BatchTarget | null) {
    this.#batches = counts.batches;
    this.#batch = counts.batches.take(database);
    this.#sealer = counts.sealer;
    this.#counts = counts.bodies;
    this.#numbers = counts.forwardedMessages;
    this.#forwardedMessages = failed === null ? [] : failed.#forwardedMessages;
    this.#released = failed === null ? [] : failed.#released;
    this.#isRetry = failed !== null;
    this.redirects = counts.redirects;
    this.#redirectsBefore = failed === null ? counts.redirects.all : failed.#redirectsBefore;
    this.redirects.all = this.#redirectsBefore;
  }

  put(key: Buffer, source: Buffer, from: number, to: number): void {
    if (isOfQueues(key) && source[from] !== EventType.acknowledged) this.added++;
    this.#batch.put(key, this.#sealer.seal(key, source, from, to));
  }

  delete(key: Buffer): void {
    if (isOfQueues(key)) this.deleted++;
    this.#batch.delete(key);
  }

  sessionEnded(session: number): void {
    this.ended.push(session);
  }

  retainedExpired(): void {
    this.hasExpired = true;
  }

  streamEvent(kind: "own" | "cursor"): void {
    if (this.streamEvents !== "own") this.streamEvents = kind;
  }

  bodyHeld(body: number, references: number): void {
    if (!this.#isRetry) this.#counts.add(body, references);
  }

  bodyReleased(body: number): boolean {
    if (this.#isRetry) return this.#released[this.#next++] === true;
    const last = this.#counts.release(body);
    this.#released.push(last);
    return last;
  }

  /** The messages that this batch forwards to other shards. Their values are views of the batch's events. */
  get forwardedMessages(): readonly ForwardedEntry[] {
    return this.#forwardedMessages;
  }

  forwardedNumber(shardIndex: number, value: Buffer): number {
    const known = this.#forwardedMessages[this.#nextForwarded++];
    if (known !== undefined) return known.number;
    const number = ++this.#numbers.last;
    this.#forwardedMessages.push({ shardIndex, number, value });
    return number;
  }

  get lastForwarded(): number {
    return this.#numbers.last;
  }

  /** Writes the batch atomically. Resolves after fsync, or with `later` once the operating system has the data. */
  async write(flush: "now" | "later"): Promise<void> {
    try {
      await this.#batch.write(flush);
    } finally {
      this.#batches.giveBack(this.#batch);
    }
  }
}

/** True for the key of a queue entry, a message body, or a message of a work queue. */
export function isOfQueues(key: Buffer): boolean {
  const space = key[0];
  return (
    space === KeySpace.queued ||
    space === KeySpace.body ||
    space === KeySpace.queueMessage ||
    space === KeySpace.deadLetter
  );
}
