import type { KnownDestination } from "./destinations.ts";
import { FilterGroups } from "./filter-groups.ts";
import type { SharedPage, StreamPages } from "./stream-pages.ts";
import type { StreamReader } from "./stream-reader.ts";

/** After this many messages, the next idle reader stores its position, which shortens its search after a crash. */
const messagesPerStore = 100;

/**
 * The narrowed readers of one stream that are up to date. New messages are read once for all of them, and wake only
 * the readers whose filters match.
 */
export class IdleReaders {
  /** No idle reader has an unsent message before this offset. */
  offset = 0;
  /** The other readers of the stream, which check each change themselves. */
  readonly busy: Set<StreamReader> = new Set();
  readonly #stream: KnownDestination;
  readonly #pages: StreamPages;
  /** In the order in which they store their positions. */
  readonly #idle = new Set<StreamReader>();
  readonly #byFilter = new FilterGroups<StreamReader>();
  #isReading = false;
  #unstored = 0;

  constructor(stream: KnownDestination, pages: StreamPages) {
    this.#stream = stream;
    this.#pages = pages;
  }

  has(reader: StreamReader): boolean {
    return this.#idle.has(reader);
  }

  /** Returns false if the reader has to catch up first. */
  add(reader: StreamReader): boolean {
    const { next } = this.#stream.status;
    if (this.#idle.size === 0 && !this.#isReading) this.offset = next;
    if (reader.offset < this.offset) return false;
    this.busy.delete(reader);
    this.#idle.add(reader);
    this.#byFilter.add(reader.options.filter, reader);
    this.#read();
    return true;
  }

  /** Removes a reader, whether it is idle or busy. */
  delete(reader: StreamReader): void {
    this.busy.delete(reader);
    if (!this.#idle.delete(reader)) return;
    this.#byFilter.delete(reader.options.filter, reader);
    reader.offset = Math.max(reader.offset, this.offset);
  }

  /** Call when the stream has grown. */
  changed(): void {
    this.#read();
    for (const reader of this.busy) reader.wake();
  }

  #read(): void {
    const { id, next } = this.#stream.status;
    if (this.#isReading || this.#idle.size === 0 || this.offset >= next) return;
    this.#isReading = true;
    this.#pages.read({ id, from: this.offset, filter: null, next, isShared: true }, (page) => {
      if (page === null) return;
      this.#distribute(page);
      this.#pages.release(page);
      this.#isReading = false;
      this.#read();
    });
  }

  #distribute(page: SharedPage): void {
    const matches = new Map<StreamReader, number[]>();
    // Each reader counts its own loss.
    if (page.lost > 0) for (const reader of this.#idle) if (reader.offset < page.start) matches.set(reader, []);
    for (let offset = page.offsetFrom(page.start); offset < page.end; offset = page.offsetFrom(offset + 1)) {
      for (const reader of this.#byFilter.matching(page.topicOf(offset))) {
        if (offset < reader.offset) continue;
        const offsets = matches.get(reader);
        if (offsets === undefined) matches.set(reader, [offset]);
        else offsets.push(offset);
      }
    }
    for (const [reader, offsets] of matches) {
      this.delete(reader);
      this.busy.add(reader);
      page.readers++;
      reader.take(page, Math.max(0, page.start - reader.offset), offsets);
    }
    this.offset = page.end;
    for (
      this.#unstored += page.end - page.start;
      this.#unstored >= messagesPerStore;
      this.#unstored -= messagesPerStore
    ) {
      const [reader] = this.#idle;
      if (reader === undefined) continue;
      this.#idle.delete(reader);
      this.#idle.add(reader);
      reader.storeIfAdvanced();
    }
  }
}
