import { nextTurn } from "../../../foundation/base/mod.ts";
import { localName, tenantField, type TopicFilter } from "../../../foundation/protocol/mod.ts";
import { KeySpace } from "../events/store-keys.ts";
import { type Entry, getValue, readEntries } from "../engine/database.ts";
import {
  type Block,
  type BlockSummary,
  blockTest,
  blockWithGaps,
  findRecord,
  offsetsIn,
  readSummary,
  type RecordPlace,
  recordsOf,
  type StreamRecord,
} from "./stream-block.ts";
import type { StreamStoreDependencies } from "./stream-host.ts";
import type { StreamEnd, StreamTail } from "./stream-tail.ts";
import { contentOf, hasOffset, offsetKey, offsetOf, rangeOf } from "./stream-values.ts";

/** Index entries that one narrowed read may skip. */
export const summariesPerRead = 256;

/** A test that is false for all records before some record, and true from that record on. */
export type RecordTest = (place: RecordPlace) => boolean;

/** Offsets whose index entries one step of a backward search reads, at most. */
const windowOffsetsMax = 65_536;

/** Reads and searches the stored blocks of one stream, whatever its limits and purges, and reports corrupt blocks. */
export class BlockReader {
  readonly id: number;
  readonly tail: StreamTail;
  /** The name for log messages. */
  name = "";
  readonly #dependencies: StreamStoreDependencies;
  readonly #firstOffset: () => number;
  /** The ends of the corrupt blocks found so far. */
  readonly #damaged = new Set<number>();

  /** @param firstOffset returns the offset before which retention may have deleted blocks */
  constructor(id: number, tail: StreamTail, firstOffset: () => number, dependencies: StreamStoreDependencies) {
    this.id = id;
    this.tail = tail;
    this.#firstOffset = firstOffset;
    this.#dependencies = dependencies;
  }

  get damagedBlocks(): number {
    return this.#damaged.size;
  }

  /** Yields the stored records of a range block by block, including hidden records. A filter only skips blocks. */
  async *scan(from: number, to: number, filter: TopicFilter | null = null): AsyncGenerator<readonly StreamRecord[]> {
    const { tail } = this.tail.committed;
    const mayMatch = blockTest(filter);
    let offset = from;
    for (let limit = 1; offset < Math.min(to, tail.start); limit = Math.min(limit * 2, 16)) {
      // A small checkpoint is read without a thread, and a scan must not block the clients.
      if (limit > 1) await nextTurn();
      const summaries = (await this.summariesFrom(offset, limit)).filter(({ start }) => start < to);
      if (summaries.length === 0) break;
      for (const summary of summaries) {
        const block = mayMatch(summary) ? await this.block(summary) : null;
        if (block !== null) yield recordsOf(block, offset, to);
        offset = summary.end;
      }
    }
    if (offset < to) yield recordsOf(tail, offset, to);
  }

  /** Returns up to `limit` index entries of the blocks that end after an offset. Corrupt entries are left out. */
  async summariesFrom(offset: number, limit: number): Promise<BlockSummary[]> {
    const range = { ...rangeOf(KeySpace.blockIndex, this.id, offset + 1), limit };
    const entries = (await readEntries(this.#dependencies.database, range)).filter(hasOffset);
    const summaries = this.#summariesOf(entries);
    const last = entries.at(-1)?.[0];
    if (last === undefined || summaries.length > 0) return summaries;
    return this.summariesFrom(Math.max(offset + 1, offsetOf(last)), limit);
  }

  /** Yields the index entries of the retained blocks up to an offset, newest first. */
  async *summariesBefore(end: number): AsyncGenerator<BlockSummary> {
    // The database reads only forwards, so read windows of offsets. A window grows while it has few blocks.
    for (let [to, window] = [end, summariesPerRead]; to > this.#firstOffset();) {
      const from = Math.max(this.#firstOffset(), to - window);
      const [gte, lt] = [from, to].map((offset) => offsetKey(KeySpace.blockIndex, this.id, offset + 1));
      const entries = await readEntries(this.#dependencies.database, { gte: gte as Buffer, lt: lt as Buffer });
      const summaries = this.#summariesOf(entries);
      yield* summaries.toReversed();
      to = Math.min(from, summaries[0]?.start ?? from);
      window = entries.length < summariesPerRead ? Math.min(window * 2, windowOffsetsMax) : Math.ceil(window / 2);
    }
  }

  /** Returns a block, or null if it is corrupt or retention has deleted it. */
  async block(summary: BlockSummary): Promise<Block | null> {
    const { start, end, position, size } = summary;
    const key = offsetKey(KeySpace.block, this.id, end);
    const stored = await getValue(this.#dependencies.database, key);
    const records = stored === null ? null : contentOf(key, stored);
    const mayBeRewritten = this.tail.counters.erasure !== undefined;
    if (records !== null && (mayBeRewritten ? offsetsIn(records) === end - start : records.length === size))
      return { start, position, records };
    // Since its index entry was read, the block may have been merged with its neighbors.
    const [merged] = mayBeRewritten ? await this.summariesFrom(start, 1) : [];
    if (merged !== undefined && merged.start <= start && merged.end - merged.start > end - start) {
      const block = await this.block(merged);
      return block && blockWithGaps(summary, recordsOf(block, start, end));
    }
    this.reportDamage(start, end);
    return null;
  }

  /** Finds the first record that passes the test, by a binary search over the index. */
  async search(end: StreamEnd, test: RecordTest): Promise<RecordPlace> {
    let found: BlockSummary | null = null;
    for (let low = this.#firstOffset(), high = end.tailStart; low < high;) {
      const middle = Math.floor((low + high) / 2);
      const [summary] = await this.summariesFrom(middle, 1);
      if (summary === undefined || summary.start >= end.tailStart) high = middle;
      else if (!test(lastPlaceOf(summary))) low = summary.end;
      else [found, high] = [summary, Math.min(middle, summary.start)];
    }
    for (let summary = found; summary !== null && summary.start < end.tailStart;) {
      const block = await this.block(summary);
      // A reader that starts in a corrupt block must see the gap.
      const start = { offset: summary.start, timestamp: summary.lastTimestamp, position: summary.position };
      const place = block === null ? (test(start) ? start : null) : findRecord(block, test);
      if (place !== null) return place;
      summary = (await this.summariesFrom(summary.end, 1))[0] ?? null;
    }
    return findRecord(end.tail, test) ?? { offset: end.next, timestamp: -Infinity, position: end.position };
  }

  /** Logs a range of unreadable messages once, unless retention has deleted it. */
  reportDamage(start: number, end: number): void {
    if (end <= Math.max(start, this.#firstOffset()) || this.#damaged.has(end)) return;
    this.#damaged.add(end);
    const fields = {
      stream: localName(this.name),
      ...tenantField(this.name),
      firstOffset: start,
      messages: end - start,
    };
    this.#dependencies.logger.error("stream block is missing or corrupt; readers skip its messages", fields);
  }

  #summariesOf(entries: readonly Entry[]): BlockSummary[] {
    return entries.flatMap(([key, stored]) => readSummary(key, stored, this.tail.counters.position) ?? []);
  }
}

/** An upper bound of the place of a block's last record. */
function lastPlaceOf({ end, lastTimestamp, position, size }: BlockSummary): RecordPlace {
  return { offset: end - 1, timestamp: lastTimestamp, position: position + size - 1 };
}
