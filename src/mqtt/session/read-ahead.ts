import { Limit, type Statistics } from "./statistics.ts";

const pageBytesMax = 1024 * 1024;
const pageBytesMin = 8 * 1024;

/** Maximum number of concurrent readers. A small number keeps pages large and lets each client finish sooner. */
const slotsMax = 16;

/** Milliseconds after which a session with a slow client loses its slot. */
const slotTimeoutMilliseconds = 100;

/** Longer than the interval of clients that acknowledge in batches. */
const stalledMilliseconds = 15_000;

/** The memory per byte that was read. A read makes several copies, which remain until a full garbage collection. */
const memoryFactor = 4;

/** A session that reads its queue. */
export interface Reader {
  /** What the session has read or is reading, and its client has not acknowledged. */
  readonly heldBytes: number;
  /** Called when a waiting reader gets a slot. */
  onTurn(): void;
  /** Frees {@link heldBytes}. The messages stay in the store. */
  disconnect(): void;
}

/**
 * Shares the memory for messages from the store, from their read to their acknowledgement. Sessions take turns, one
 * page each, and wait while that memory is used up. A session with a stalled client loses its slot but keeps its page,
 * and pages shrink as the number of such sessions grows.
 */
export class ReadAhead {
  /** Bytes that all sessions together may read ahead, whatever else uses the memory budget. */
  readonly #bytesMax: number;
  readonly #statistics: Statistics;
  readonly #now: () => number;
  /** Active readers and the times when they got their slots, oldest first. */
  readonly #active = new Map<Reader, number>();
  /** Readers that lost their slot but still hold a page. */
  readonly #slow = new Set<Reader>();
  readonly #waiting = new Set<Reader>();
  /** The last known `heldBytes` of each reader, and since when. Polling keeps this work out of acknowledgements. */
  readonly #holders = new Map<Reader, { readonly bytes: number; readonly since: number }>();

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

  /** Calls `onTurn` now, or when the reader's turn comes. */
  enter(reader: Reader): void {
    this.#waiting.add(reader);
    this.#freeSlots(this.#now());
    if (this.#waiting.size > 0 || this.pageBytes < pageBytesMax) this.#statistics.reached(Limit.readAhead);
  }

  /** The session's page is used up, or it has stopped reading. */
  leave(reader: Reader): void {
    if (this.#waiting.delete(reader) || this.#slow.delete(reader)) return;
    if (this.#active.delete(reader)) this.#admit();
  }

  /** Called several times a second. @param now monotonic milliseconds */
  onTick(now: number): void {
    if (this.#holders.size + this.#waiting.size === 0) return;
    for (const reader of this.#holders.keys()) this.#count(reader);
    if (this.#waiting.size > 0 && !this.#hasMemory) this.#disconnectStalled(now);
    this.#freeSlots(now);
  }

  get #hasMemory(): boolean {
    const { memory } = this.#statistics;
    return memory.readBytes < this.#bytesMax || memory.hasRoomForReads;
  }

  #count(reader: Reader): void {
    const bytes = reader.heldBytes;
    const change = bytes - (this.#holders.get(reader)?.bytes ?? 0);
    if (change === 0) return;
    this.#statistics.memory.readBytes += change * memoryFactor;
    if (bytes === 0) this.#holders.delete(reader);
    else this.#holders.set(reader, { bytes, since: this.#now() });
  }

  /** Takes a quarter of the memory from stalled clients, the largest first, so that the others do not wait forever. */
  #disconnectStalled(now: number): void {
    const stalled = [...this.#holders].filter(([, { since }]) => now - since >= stalledMilliseconds);
    let wanted = this.#statistics.memory.readBytes / memoryFactor / 4;
    for (const [reader, { bytes }] of stalled.toSorted(([, one], [, other]) => other.bytes - one.bytes)) {
      reader.disconnect();
      this.#count(reader);
      wanted -= bytes;
      if (wanted <= 0) return;
    }
  }

  #freeSlots(now: number): void {
    this.#admit();
    for (const [reader, since] of this.#active) {
      if (this.#active.size < slotsMax || now - since < slotTimeoutMilliseconds) return;
      this.#active.delete(reader);
      this.#slow.add(reader);
      this.#admit();
    }
  }

  #admit(): void {
    for (const reader of this.#waiting) {
      if (this.#active.size >= slotsMax || !this.#hasMemory) return;
      this.#waiting.delete(reader);
      this.#active.set(reader, this.#now());
      reader.onTurn();
      this.#count(reader);
    }
  }
}
