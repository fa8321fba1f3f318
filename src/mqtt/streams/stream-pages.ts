import { Semaphore } from "../../foundation/base/mod.ts";
import { type TopicFilter, topicBytesMatch, type TopicName } from "../../foundation/protocol/mod.ts";
import { messageLayout, type Publication, type StreamPage } from "../../storage/store/mod.ts";
import type { StreamAccess } from "./stream-access.ts";

/** A message of a stream. */
export interface StreamMessage {
  readonly offset: number;
  /** Wall clock milliseconds. */
  readonly timestamp: number;
  readonly publication: Publication;
  /** The publication with its offset and timestamp as user properties, once a reader has needed it. */
  annotated: Publication | null;
}

/** A reader at most this many messages behind shares its reads with other readers, and does not wait for a slot. */
const liveMessages = 1024;

/** Concurrent reads of history. More would only delay the store's writes, which use the same threads. */
const historyReadsMax = 2;

/** Memory for the pages of all readers. Beyond it the oldest pages are evicted, and read again when needed. */
const pageBytesMax = 16 * 1024 * 1024;

/** Memory per decoded message, and per page. */
const overheadBytes = 600;

/** A page that one or more readers are sending. */
export class SharedPage {
  readonly start: number;
  readonly end: number;
  readonly lost: number;
  readonly memoryBytes: number;
  /** Readers that have not released the page. */
  readers = 1;
  readonly #access: StreamAccess;
  readonly #stream: number;
  /** Null if every offset has a message. */
  #offsets: Float64Array | null;
  #page: (StreamPage & { readonly bytes: Buffer }) | null;
  /** Null for a single reader. Several readers share the decoded messages, so that each is encoded once. */
  #messages: (StreamMessage | undefined)[] | null;

  constructor(stream: number, page: StreamPage, use: "single" | "shared", access: StreamAccess) {
    const { bytes, timestamps } = page;
    this.start = page.start;
    this.end = page.sparse?.end ?? page.start + timestamps.length;
    this.lost = page.lost;
    this.#offsets = page.sparse?.offsets ?? null;
    this.memoryBytes =
      overheadBytes + (use === "shared" ? bytes.length * 2 + timestamps.length * overheadBytes : bytes.length);
    this.#access = access;
    this.#stream = stream;
    this.#page = { ...page, bytes: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length) };
    this.#messages = use === "shared" ? [] : null;
  }

  get isEvicted(): boolean {
    return this.#page === null;
  }

  evict(): void {
    this.#page = null;
    this.#offsets = null;
    this.#messages = null;
  }

  /** Returns the first offset from this offset on that has a message, or else the end of the page. */
  offsetFrom(offset: number): number {
    return this.#offsets === null || offset >= this.end ? offset : (this.#offsets[this.#indexOf(offset)] ?? this.end);
  }

  topicOf(offset: number): TopicName {
    const { bytes, bounds } = this.#page as StreamPage & { readonly bytes: Buffer };
    const start = bounds[this.#indexOf(offset) * 2] as number;
    const topicAt = start + messageLayout.topic;
    return bytes.toString(
      "utf8",
      topicAt,
      topicAt + bytes.readUInt16BE(start + messageLayout.topicLength),
    ) as TopicName;
  }

  /** Returns the message at an offset, or null if it is erased or its topic does not match the UTF-8 filter. */
  message(offset: number, filter: Buffer | null): StreamMessage | null {
    const { bytes, bounds, timestamps } = this.#page as StreamPage & { readonly bytes: Buffer };
    const index = this.#indexOf(offset);
    if (this.#offsets !== null && this.#offsets[index] !== offset) return null;
    const start = bounds[index * 2] as number;
    if (filter !== null) {
      const topicAt = start + messageLayout.topic;
      const topicEnd = topicAt + bytes.readUInt16BE(start + messageLayout.topicLength);
      if (!topicBytesMatch(filter, bytes, topicAt, topicEnd)) return null;
    }
    const message = this.#messages?.[index] ?? {
      offset,
      timestamp: this.#access.timestampOf(timestamps[index] as number, this.#stream),
      publication: this.#access.decode(bytes, start, bounds[index * 2 + 1]),
      annotated: null,
    };
    if (this.#messages !== null) this.#messages[index] = message;
    return message;
  }

  #indexOf(offset: number): number {
    if (this.#offsets === null) return offset - this.start;
    let low = 0;
    for (let high = this.#offsets.length; low < high;) {
      const middle = (low + high) >>> 1;
      if ((this.#offsets[middle] as number) < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** A request for the page at an offset. */
export interface PageRequest {
  readonly id: number;
  readonly from: number;
  readonly filter: TopicFilter | null;
  /** The stream's next offset. */
  readonly next: number;
  /** True if the consumer passes the page on to several readers. */
  readonly isShared?: boolean;
}

/** Receives a page, which it must release; null if the stream is gone. */
type PageConsumer = (page: SharedPage | null) => void;

/** Reads pages for all readers of a shard, within one memory limit. */
export class StreamPages {
  readonly #access: StreamAccess;
  readonly #historyReads = new Semaphore(historyReadsMax);
  /** The consumers of each running read. */
  readonly #reading = new Map<string, PageConsumer[]>();
  /** Oldest first. */
  readonly #held = new Set<SharedPage>();
  #heldBytes = 0;

  constructor(access: StreamAccess) {
    this.#access = access;
  }

  read({ id, from, filter, next, isShared = false }: PageRequest, consume: PageConsumer): void {
    const isLive = next - from <= liveMessages;
    const request = { kind: "read", id, from, filter: isLive ? null : filter } as const;
    const key = `${id} ${from} ${request.filter ?? ""}`;
    const known = this.#reading.get(key);
    if (known !== undefined) return void known.push(consume);
    const consumers = [consume];
    this.#reading.set(key, consumers);
    const read = (): Promise<StreamPage | null> => this.#access.read(request);
    const attempt = (): void =>
      void (isLive ? read() : this.#historyReads.run(read)).then(
        (page) => {
          this.#reading.delete(key);
          const use = isShared || consumers.length > 1 ? "shared" : "single";
          const shared = page === null ? null : this.#hold(new SharedPage(id, page, use, this.#access));
          if (shared !== null) shared.readers = consumers.length;
          for (const each of consumers) each(shared);
        },
        (error: unknown) => this.#access.retryLater(error, attempt),
      );
    return attempt();
  }

  release(page: SharedPage): void {
    if (--page.readers === 0) this.#evict(page);
  }

  #hold(page: SharedPage): SharedPage {
    for (const oldest of this.#held) {
      if (this.#heldBytes + page.memoryBytes <= pageBytesMax) break;
      this.#evict(oldest);
    }
    this.#held.add(page);
    this.#heldBytes += page.memoryBytes;
    return page;
  }

  #evict(page: SharedPage): void {
    if (this.#held.delete(page)) this.#heldBytes -= page.memoryBytes;
    page.evict();
  }
}
