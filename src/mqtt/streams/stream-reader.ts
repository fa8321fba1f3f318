import type { TopicFilter } from "../../foundation/protocol/mod.ts";
import type { KnownDestination } from "./destinations.ts";
import type { IdleReaders } from "./idle-readers.ts";
import { LastPerTopic } from "./last-per-topic.ts";
import type { Readers } from "./readers.ts";
import type { SharedPage, StreamMessage } from "./stream-pages.ts";

/**
 * What an output has done with a message.
 * * `sent`: it calls {@link StreamReader.acknowledge} later.
 * * `done`: delivered, and no acknowledgement follows.
 * * `skipped`: the message is not for this reader.
 * * `wait`: offer the message again after the next {@link StreamReader.wake}.
 */
export type Offer = "sent" | "done" | "skipped" | "wait";

/** Where a reader's messages go. */
export interface StreamOutput {
  /** Returns true if a message can be offered now. Otherwise the output calls {@link StreamReader.wake} later. */
  isReady(): boolean;
  offer(message: StreamMessage): Offer;
  /** Called at the end of each page, which may have had no message for the output. */
  onRoundEnd?(): void;
}

/** Options of a {@link StreamReader}. */
export interface ReaderOptions {
  readonly stream: KnownDestination;
  /** Qualified if the reader has a tenant, like the two filters. */
  readonly clientId: string;
  /** Narrows the messages; null for all. */
  readonly filter: TopicFilter | null;
  /** The subscription's filter, which identifies the reader within its session. */
  readonly subscription: string;
  /** Returns the session's number in the store, or null if the position is not stored (any more). */
  readonly session: () => number | null;
  readonly output: StreamOutput;
  readonly from: number;
  /** Before this offset, the reader gets only the last message of each topic. */
  readonly latestBefore?: number | undefined;
  /** `send` is called once, while the output is ready, between the messages before `offset` and the later messages. */
  readonly marker?: { readonly offset: number; readonly send: () => void } | undefined;
}

/** A position that has advanced only over other topics is stored after this many messages. */
const unstoredMax = 1000;

/** The work of skipping a message, as a fraction of the work of sending a message. */
const skipEffort = 1 / 16;

/**
 * A position in a stream. History and live messages are both read from the store by offset, so there is no switch at
 * which a message could be missed or repeated.
 */
export class StreamReader {
  readonly options: ReaderOptions;
  /** The next offset to send. It does not advance while the reader is idle. */
  offset: number;
  /** Messages that retention deleted before this reader got them. */
  lost = 0;
  readonly #readers: Readers;
  readonly #idle: IdleReaders;
  readonly #filterBytes: Buffer | null;
  /** In offset order. */
  readonly #unacknowledged = new Set<number>();
  #page: SharedPage | null = null;
  /** The offsets of the page that match and are not sent yet, highest first; null if they are unknown. */
  #matches: number[] | null = null;
  readonly #latest: LastPerTopic | null;
  /** The offset of the marker; Infinity if no marker is left to send. */
  #markerAt: number;
  #isReading = false;
  #isClosed = false;
  /** The last stored position. */
  #stored: number;
  /** True if a message was acknowledged since the position was stored. */
  #hasProgress = false;

  constructor(options: ReaderOptions, readers: Readers, idle: IdleReaders) {
    this.#idle = idle;
    this.options = options;
    this.offset = options.from;
    this.#stored = options.from;
    this.#readers = readers;
    const { latestBefore, stream, filter, marker } = options;
    this.#latest = latestBefore === undefined ? null : new LastPerTopic(stream.destination.id, filter, latestBefore);
    this.#markerAt = marker?.offset ?? Infinity;
    this.#filterBytes = options.filter === null ? null : Buffer.from(options.filter);
  }

  /** All messages before this offset have been acknowledged or skipped. */
  get position(): number {
    const passed = this.#idle.has(this) ? this.#idle.offset : 0;
    return this.#unacknowledged.values().next().value ?? Math.max(this.offset, passed);
  }

  get inflight(): number {
    return this.#unacknowledged.size;
  }

  /** True while the reader has or is reading messages that it may send. */
  get expectsMessage(): boolean {
    return this.#isReading || this.#page !== null || this.offset >= this.#markerAt;
  }

  /** Continues, because the stream has grown or the output has room. */
  wake(): void {
    if (this.#isClosed || this.#isReading || this.#idle.has(this)) return;
    if (this.#page?.isEvicted === true) this.#releasePage();
    if (this.#latest?.lacks(this.offset) === true) {
      this.#loadLatest(this.#latest);
      return;
    }
    if (this.offset >= this.#markerAt) {
      if (this.options.output.isReady()) this.#readers.schedule(this);
      return;
    }
    const isLive = this.#markerAt === Infinity && this.offset >= (this.#latest?.before ?? 0);
    if (this.#page === null && this.#filterBytes !== null && isLive && this.#idle.add(this)) return;
    const hasMore = this.#page !== null || this.offset < this.options.stream.status.next;
    if (!hasMore || !this.options.output.isReady()) return;
    if (this.#page === null) this.#read();
    else this.#readers.schedule(this);
  }

  acknowledge(offset: number): void {
    if (!this.#unacknowledged.delete(offset)) return;
    this.#hasProgress = true;
    this.#readers.storeLater(this);
  }

  /** Sends messages of the current page. Returns the effort spent, in messages. */
  step(effortMax: number): number {
    const page = this.#page;
    const { output } = this.options;
    let effort = 0;
    if (this.offset >= this.#markerAt && output.isReady() && !this.#isClosed) {
      this.#markerAt = Infinity;
      this.options.marker?.send();
      this.wake();
      return 1;
    }
    if (page === null) return effort;
    while (effort < effortMax && this.offset < page.end && !page.isEvicted && output.isReady()) {
      if (this.offset >= this.#markerAt || this.#latest?.lacks(this.offset) === true) break;
      const message = page.message(this.offset, this.#filterBytes);
      const offer = message === null ? "skipped" : output.offer(message);
      if (offer === "wait" || this.#isClosed) return effort;
      if (offer === "sent") this.#unacknowledged.add(this.offset);
      else if (offer === "done") this.#hasProgress = true;
      this.offset =
        this.#matches === null ? this.#wanted(page.offsetFrom(this.offset + 1)) : (this.#matches.pop() ?? page.end);
      effort += message === null ? skipEffort : 1;
    }
    if (this.offset >= page.end) {
      this.#releasePage();
      output.onRoundEnd?.();
    }
    this.storeIfAdvanced();
    this.wake();
    return effort;
  }

  /**
   * Continues with a page, and releases it later.
   * @param lost the messages before the page that this reader has missed
   * @param matches the ascending offsets that match the filter; null if they are unknown
   */
  take(page: SharedPage, lost: number, matches: readonly number[] | null): void {
    this.#page = page;
    this.#matches = matches?.toReversed() ?? null;
    this.offset = this.#matches === null ? this.#wanted(page.start) : (this.#matches.pop() ?? page.end);
    this.lost += lost;
    if (lost > 0) this.#readers.overtaken(this, lost);
    this.#readers.schedule(this, "first");
  }

  storeIfAdvanced(): void {
    if (this.#hasProgress || this.position - this.#stored >= unstoredMax) this.#readers.storeLater(this);
  }

  /** Records the position if the session is stored. A `lazy` record is skipped if the position is unchanged. */
  store(urgency: "prompt" | "lazy"): void {
    const { stream, clientId, subscription: filter } = this.options;
    const session = this.options.session();
    const { position: offset } = this;
    this.#hasProgress = false;
    if (session === null || this.#isClosed || (urgency === "lazy" && offset === this.#stored)) return;
    this.#stored = offset;
    const latestBefore = this.#latest?.before ?? 0;
    const cursor = {
      id: stream.destination.id,
      session,
      filter,
      clientId,
      offset,
      ...(offset < latestBefore && { latestBefore }),
    };
    this.#readers.access.record({ kind: "cursor", cursor }, urgency);
  }

  /** Stops reading. Call {@link store} first if the subscription continues. */
  close(): void {
    this.#isClosed = true;
    this.#releasePage();
    this.#readers.remove(this);
  }

  #wanted(offset: number): number {
    return this.#latest?.skip(offset) ?? offset;
  }

  #loadLatest(latest: LastPerTopic): void {
    const { access } = this.#readers;
    const resume = (): void => {
      this.#isReading = false;
      this.offset = latest.skip(this.offset);
      this.wake();
    };
    this.#releasePage();
    this.#isReading = true;
    latest.load(access, this.offset).then(resume, (error: unknown) => access.retryLater(error, resume));
  }

  #read(): void {
    const { stream, filter } = this.options;
    const { pages } = this.#readers;
    this.#isReading = true;
    pages.read({ id: stream.destination.id, from: this.offset, filter, next: stream.status.next }, (page) => {
      this.#isReading = false;
      if (page === null) return undefined;
      if (this.#isClosed) return pages.release(page);
      return this.take(page, page.lost, null);
    });
  }

  #releasePage(): void {
    if (this.#page !== null) this.#readers.pages.release(this.#page);
    this.#page = null;
  }
}
