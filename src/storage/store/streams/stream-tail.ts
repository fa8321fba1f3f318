import { messageLayout } from "../events/event-type.ts";
import { KeySpace } from "../events/store-keys.ts";
import { type Database, readEntries } from "../engine/database.ts";
import {
  type Block,
  blockSpanMax,
  gapRecord,
  offsetsIn,
  positionRange,
  recordHead,
  type RecordPlace,
  summarize,
} from "./stream-block.ts";
import {
  contentOf,
  hasOffset,
  type KeyChanges,
  offsetKey,
  offsetOf,
  rangeOf,
  taggedValue,
  valueTag,
} from "./stream-values.ts";

/** A block is closed by the record with which it reaches this size. */
export const blockBytes: number = 32 * 1024;

/** The stored counters of a stream. */
export interface StreamCounters {
  /** The offset and the position of the next record. */
  next: number;
  position: number;
  lastTimestamp: number;
  /** The offset of the first record that is in no closed block. */
  tailStart: number;
  /** Earlier limits have removed the records before any part of this place. Absent until the limits change. */
  removedTo?: RecordPlace;
  /** Absent until the first purge or limit per topic. */
  erasure?: ErasureCounters;
}

/** What all replicas know about the erased messages of a stream. */
export interface ErasureCounters {
  /** The number of the last `ErasureRule`. */
  readonly rules: number;
  readonly purged: number;
  /** Unless the stream is compacted, all gaps are before this offset. */
  readonly gapsEnd: number;
  /** True once the stream has had a limit per topic. Its other limits then count only the remaining messages. */
  readonly isCompacted: boolean;
}

/** The committed end of a stream. */
export interface StreamEnd extends Readonly<StreamCounters> {
  readonly tail: Block;
}

/**
 * Appends to a stream. The open block is kept in memory, and each commit stores its new records as a *piece*. When the
 * block is full, it replaces its pieces. Block boundaries therefore depend only on the messages, not on the commits.
 */
export class StreamTail {
  readonly counters: StreamCounters;
  /** What readers may see. */
  committed: StreamEnd;
  readonly #id: number;
  /** The value of the open block. Written bytes never change, so {@link committed} can share them. */
  #value: Buffer = Buffer.of(valueTag);
  #used = 1;
  /** The end of the stored pieces, in `#value` and as an offset. */
  #storedBytes = 1;
  #storedTo: number;
  #pieces: number[] = [];

  constructor(id: number, counters: StreamCounters) {
    this.#id = id;
    this.counters = counters;
    // Only distances between positions matter, and a double could not count the bytes of a century.
    const excess = Math.max(0, Math.floor(counters.position / positionRange) - 1) * positionRange;
    counters.position -= excess;
    const { removedTo } = counters;
    if (removedTo !== undefined)
      counters.removedTo = { ...removedTo, position: Math.max(0, removedTo.position - excess) };
    this.#storedTo = counters.next;
    this.committed = this.#end();
  }

  /** Reads the pieces of the open block. Returns false if a piece is missing or corrupt, which discards the block. */
  async load(database: Database): Promise<boolean> {
    const { next, tailStart } = this.counters;
    const pieces = await readEntries(database, rangeOf(KeySpace.piece, this.#id, tailStart));
    this.#pieces = pieces.filter(hasOffset).map(([key]) => offsetOf(key));
    const value = taggedValue(...pieces.flatMap(([key, stored]) => contentOf(key, stored) ?? []));
    const isIntact = tailStart + offsetsIn(value.subarray(1)) === next;
    if (isIntact) this.#value = value;
    else this.counters.tailStart = next;
    this.#used = this.#value.length;
    this.#storedBytes = this.#used;
    this.commit();
    return isIntact;
  }

  /** Appends the message in `source[start..end)`. */
  append(source: Buffer, start: number, end: number, changes: KeyChanges): void {
    const { counters } = this;
    const size = recordHead + end - start;
    if (this.#used + size > this.#value.length) this.#grow(this.#used + size);
    // Nodes have different clocks, and a seek by time needs ordered timestamps.
    counters.lastTimestamp = Math.max(counters.lastTimestamp, source.readUIntBE(start + messageLayout.arrived, 6));
    this.#value.writeUInt32BE(end - start, this.#used);
    this.#value.writeUIntBE(counters.lastTimestamp, this.#used + 4, 6);
    source.copy(this.#value, this.#used + recordHead, start, end);
    this.#used += size;
    counters.next++;
    counters.position += size;
    if (this.#used >= blockBytes) this.#closeBlock(changes);
  }

  /** The counters of erasures, including uncommitted changes. */
  get erasure(): ErasureCounters {
    return this.counters.erasure ?? { rules: 0, purged: 0, gapsEnd: 0, isCompacted: false };
  }

  /** Appends offsets whose messages were erased. */
  appendGap(count: number, changes: KeyChanges): void {
    const { counters } = this;
    for (let left = count; left > 0; left -= blockSpanMax) {
      const gap = gapRecord(Math.min(left, blockSpanMax), counters.lastTimestamp);
      if (this.#used + gap.length > this.#value.length) this.#grow(this.#used + gap.length);
      this.#used += gap.copy(this.#value, this.#used);
      counters.next += Math.min(left, blockSpanMax);
      counters.position += gap.length;
      if (this.#used >= blockBytes || counters.next - counters.tailStart >= blockSpanMax) this.#closeBlock(changes);
    }
    counters.erasure = { ...this.erasure, gapsEnd: counters.next };
  }

  /** Closes the open block if it has a record before an offset. Only closed blocks are deleted or rewritten. */
  closeBefore(offset: number, changes: KeyChanges): void {
    if (this.counters.tailStart < Math.min(offset, this.counters.next)) this.#closeBlock(changes);
  }

  /** Raises the next offset and the lower bound of the next timestamp. Skipped offsets lie between two blocks. */
  advance(offset: number, timestamp: number, changes: KeyChanges): void {
    const { counters } = this;
    counters.lastTimestamp = Math.max(counters.lastTimestamp, timestamp);
    if (offset <= counters.next) return;
    if (counters.tailStart < counters.next) this.#closeBlock(changes);
    counters.next = offset;
    counters.tailStart = offset;
    this.#storedTo = offset;
  }

  /** Stores the records that the current commit has added to the open block. */
  flush(changes: KeyChanges): void {
    if (this.#storedBytes === this.#used) return;
    const piece = taggedValue(this.#value.subarray(this.#storedBytes, this.#used));
    changes.push([offsetKey(KeySpace.piece, this.#id, this.#storedTo), piece]);
    this.#pieces.push(this.#storedTo);
    this.#storedBytes = this.#used;
    this.#storedTo = this.counters.next;
  }

  /** Makes the appended records visible. */
  commit(): void {
    this.committed = this.#end();
  }

  #end(): StreamEnd {
    const { tailStart, position } = this.counters;
    const records = this.#value.subarray(1, this.#used);
    return { ...this.counters, tail: { start: tailStart, position: position - records.length, records } };
  }

  #closeBlock(changes: KeyChanges): void {
    const { next } = this.counters;
    changes.push(
      [offsetKey(KeySpace.block, this.#id, next), this.#value.subarray(0, this.#used)],
      [offsetKey(KeySpace.blockIndex, this.#id, next), summarize(this.#end().tail)],
    );
    for (const piece of this.#pieces) changes.push([offsetKey(KeySpace.piece, this.#id, piece), null]);
    this.#pieces = [];
    this.#value = Buffer.of(valueTag);
    this.#used = 1;
    this.#storedBytes = 1;
    this.#storedTo = next;
    this.counters.tailStart = next;
  }

  #grow(needed: number): void {
    // The extra space lets the last record of a block fit without another copy.
    const grown = Buffer.allocUnsafeSlow(Math.max(needed, blockBytes + 4096));
    this.#value.copy(grown, 0, 0, this.#used);
    this.#value = grown;
  }
}
