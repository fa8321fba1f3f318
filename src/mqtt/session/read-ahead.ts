import { Limit, type Statistics } from "./statistics.ts";

const pageBytesMax = 1024 * 1024;
const pageBytesMin = 8 * 1024;

/** Maximum number of concurrent readers. A small number keeps pages large and lets each client finish sooner. */
const slotsMax = 16;

/** Milliseconds after which a session with a slow client loses its slot. */
const slotTimeoutMilliseconds = 100;

/** A session that reads its queue. */
export interface Reader {
  /** Called when a waiting reader gets a slot. */
  onTurn(): void;
}

/**
 * Shares the memory for messages read ahead from the store. When many sessions drain concurrently, they take turns, one
 * page each. A session with a stalled client loses its slot but keeps its page, and pages shrink as the number of such
 * sessions grows.
 */
export class ReadAhead {
  /** Bytes that all sessions together may read ahead. */
  readonly #bytesMax: number;
  readonly #statistics: Statistics;
  readonly #now: () => number;
  /** Active readers and the times when they got their slots, oldest first. */
  readonly #active = new Map<Reader, number>();
  /** Readers that lost their slot but still hold a page. */
  readonly #slow = new Set<Reader>();
  readonly #waiting = new Set<Reader>();

  constructor(bytesMax: number, statistics: Statistics, now: () => number) {
    this.#bytesMax = bytesMax;
    this.#statistics = statistics;
    this.#now = now;
  }

  /** Maximum bytes per read. */
  get pageBytes(): number {
    const readers = Math.max(1, this.#active.size + this.#slow.size);
    return Math.min(pageBytesMax, Math.max(pageBytesMin, this.#bytesMax / 4 / readers));
  }

  /** Returns true if the reader got a slot. Otherwise the reader is queued. */
  enter(reader: Reader): boolean {
    const now = this.#now();
    if (this.#active.size === slotsMax) this.onTick(now);
    const isFree = this.#waiting.size === 0 && this.#active.size < slotsMax;
    if (isFree) this.#active.set(reader, now);
    else this.#waiting.add(reader);
    if (!isFree || this.pageBytes < pageBytesMax) this.#statistics.reached(Limit.readAhead);
    return isFree;
  }

  /** The session's page is used up, or it has stopped reading. */
  leave(reader: Reader): void {
    if (this.#waiting.delete(reader) || this.#slow.delete(reader)) return;
    if (this.#active.delete(reader)) this.#admit();
  }

  /** Called several times a second. @param now monotonic milliseconds */
  onTick(now: number): void {
    for (const [reader, since] of this.#active) {
      if (this.#active.size < slotsMax || now - since < slotTimeoutMilliseconds) return;
      this.#active.delete(reader);
      this.#slow.add(reader);
      this.#admit();
    }
  }

  #admit(): void {
    for (const reader of this.#waiting) {
      if (this.#active.size >= slotsMax) return;
      this.#waiting.delete(reader);
      this.#active.set(reader, this.#now());
      reader.onTurn();
    }
  }
}
