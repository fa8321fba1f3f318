import { Limit, type Statistics } from "../statistics.ts";

const pageBytesMax = 1024 * 1024;
const pageBytesMin = 8 * 1024;

/** Maximum number of concurrent readers. A small number keeps pages large and lets each client finish sooner. */
const slotsMax = 16;

/** Milliseconds after which a session with a slow client loses its slot. */
const slotTimeoutMilliseconds = 100;

/** Longer than the interval of clients that acknowledge in batches. */
const stalledMilliseconds = 15_000;

/** The memory per byte that a session holds. A read makes several copies, which remain as garbage for a while. */
const memoryFactor = { recent: 4, settled: 1.25 } as const;
const settledMilliseconds = 1000;

/**
 * While the memory is used up, short queues borrow from this reserve. Each gets at most a part of what is left, so
 * any number of stalled clients leaves room for shorter queues.
 */
const reserveBytes = 1024 * 1024;
const loanPartMax = 1 / 16;

/** Bounds the work of a tick while a whole fleet waits for the reserve. */
const candidatesMax = 1000;

interface Holding {
  bytes: number;
  /** The part of `MemoryLedger.readBytes`. */
  chargedBytes: number;
  borrowedBytes: number;
  /** When the session last read, or its client last took something. */
  movedAt: number;
}

/** A session that reads its queue. */
export interface Reader {
  /** What the session has read or is reading, and its client has not acknowledged. */
  readonly heldBytes: number;
  /** The size of the session's queue, or 0 if it is too small to matter or has a bound of its own. */
  readonly neededBytes: number;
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
  /** The part of {@link #waiting} that fitted into the reserve when it was last checked. */
  readonly #small = new Set<Reader>();
  /** Polling keeps this work out of the acknowledgements. */
  readonly #holders = new Map<Reader, Holding>();
  #borrowedBytes = 0;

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
    if (this.#fitsReserve(reader)) this.#small.add(reader);
    this.#freeSlots(this.#now());
    if (this.#waiting.size > 0 || this.pageBytes < pageBytesMax) this.#statistics.reached(Limit.readAhead);
  }

  /** The session's page is used up, or it has stopped reading. */
  leave(reader: Reader): void {
    this.#small.delete(reader);
    if (this.#waiting.delete(reader) || this.#slow.delete(reader)) return;
    if (this.#active.delete(reader)) this.#admit();
  }

  /** Called several times a second. @param now monotonic milliseconds */
  onTick(now: number): void {
    if (this.#holders.size + this.#waiting.size === 0) return;
    for (const [reader, holding] of this.#holders) this.#count(reader, holding);
    if (this.#waiting.size > 0 && !this.#hasMemory) {
      this.#disconnectStalled(now);
      this.#findSmall();
    }
    this.#freeSlots(now);
  }

  get #hasMemory(): boolean {
    const { memory } = this.#statistics;
    return memory.readBytes < this.#bytesMax || memory.hasRoomForReads;
  }

  #fitsReserve({ neededBytes }: Reader): boolean {
    return neededBytes <= (reserveBytes - this.#borrowedBytes) * loanPartMax;
  }

  /** Repaid loans make room for queues that did not fit before. */
  #findSmall(): void {
    for (const reader of this.#waiting) {
      if (this.#small.size >= candidatesMax) return;
      if (this.#fitsReserve(reader)) this.#small.add(reader);
    }
  }

  #setLoan(holding: Holding, bytes: number): void {
    this.#borrowedBytes += bytes - holding.borrowedBytes;
    holding.borrowedBytes = bytes;
  }

  #count(reader: Reader, holding: Holding): void {
    const [bytes, now] = [reader.heldBytes, this.#now()];
    if (bytes < holding.bytes) holding.movedAt = now;
    const factor = now - holding.movedAt < settledMilliseconds ? memoryFactor.recent : memoryFactor.settled;
    const chargedBytes = Math.ceil(bytes * factor);
    this.#statistics.memory.readBytes += chargedBytes - holding.chargedBytes;
    holding.bytes = bytes;
    holding.chargedBytes = chargedBytes;
    this.#setLoan(holding, Math.min(holding.borrowedBytes, bytes));
    if (bytes === 0) this.#holders.delete(reader);
  }

  /** Takes a quarter of the memory from stalled clients, the largest first, so that the others do not wait forever. */
  #disconnectStalled(now: number): void {
    const { memory } = this.#statistics;
    const stalled = [...this.#holders].filter(([, { movedAt }]) => now - movedAt >= stalledMilliseconds);
    // While most of the memory is moving, the waiting sessions get their turns.
    if (2 * stalled.reduce((sum, [, { chargedBytes }]) => sum + chargedBytes, 0) < memory.readBytes) return;
    const target = memory.readBytes * 0.75;
    for (const [reader, holding] of stalled.toSorted(([, one], [, other]) => other.bytes - one.bytes)) {
      reader.disconnect();
      this.#count(reader, holding);
      if (memory.readBytes <= target) return;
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
    while (this.#active.size < slotsMax) {
      const mustBorrow = !this.#hasMemory;
      const [reader] = mustBorrow ? this.#small : this.#waiting;
      if (reader === undefined) return;
      this.#small.delete(reader);
      if (mustBorrow && !this.#fitsReserve(reader)) continue;
      this.#waiting.delete(reader);
      const holding = this.#holders.get(reader) ?? { bytes: 0, chargedBytes: 0, borrowedBytes: 0, movedAt: 0 };
      holding.movedAt = this.#now();
      if (mustBorrow) this.#setLoan(holding, reader.neededBytes);
      this.#active.set(reader, holding.movedAt);
      this.#holders.set(reader, holding);
      reader.onTurn();
      this.#count(reader, holding);
    }
  }
}
