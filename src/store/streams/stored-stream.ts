import { localName, tenantField, type TopicFilter, topicBytesMatch } from "../../protocol/mod.ts";
import { timestampAt } from "../clock-steps.ts";
import { KeySpace } from "../events/store-keys.ts";
import { type Database, type Entry, getValue, readEntries } from "../engine/database.ts";
import type { StreamLimits } from "./destination.ts";
import {
  type Block,
  type BlockSummary,
  blockTest,
  findRecord,
  readSummary,
  recordEnd,
  recordHead,
  type RecordPlace,
  timestampOf,
  topicEndOf,
  topicStartOf,
} from "./stream-block.ts";
import type { StreamStoreDependencies } from "./stream-host.ts";
import type { StreamExtent, StreamPage, StreamPosition } from "./stream-request.ts";
import { type StreamCounters, type StreamEnd, StreamTail } from "./stream-tail.ts";
import {
  contentOf,
  hasOffset,
  jsonValue,
  type KeyChanges,
  offsetKey,
  offsetOf,
  rangeOf,
  readJson,
  trimmedKey,
} from "./stream-values.ts";

/** The value of `trimmedKey`. */
export interface RetentionRecord {
  /** See {@link StoredStream.trimmedTo}. */
  readonly offset?: number;
  /** The offset of the first message that retention has not removed. */
  readonly first?: number;
}

/** A page ends with the block with which it reaches this size. */
const pageBytes = 96 * 1024;

/** Index entries that one narrowed read may skip. */
const summariesPerRead = 256;

/** Offsets whose index entries one step of a backward search reads, at most. */
const windowOffsetsMax = 65_536;

/** A test that is false for all records before some record, and true from that record on. */
type RecordTest = (place: RecordPlace) => boolean;

/**
 * Reads one stream. The limits are applied when the stream is read, so they are exact. Whole blocks that are beyond
 * the limits are deleted later, by each node on its own.
 */
export class StoredStream {
  readonly id: number;
  readonly tail: StreamTail;
  /** The name for log messages. */
  name = "";
  /** Retention has deleted the messages before this offset, or an import lacked them. Any later gap is a loss. */
  trimmedTo = 0;
  /** Call {@link keepRemoved} before changing the limits of a stream that is in use. */
  retention: StreamLimits = { messagesMax: null, bytesMax: null, ageSecondsMax: null };
  readonly #dependencies: StreamStoreDependencies;
  /** The first record that was retained at the last check. The timestamp is -Infinity if there was no such record. */
  #first: RecordPlace = { offset: 0, timestamp: -Infinity, position: 0 };
  /** The ends of the corrupt blocks found so far. */
  readonly #damaged = new Set<number>();

  constructor(id: number, counters: StreamCounters, dependencies: StreamStoreDependencies) {
    this.id = id;
    this.tail = new StreamTail(id, counters);
    this.#dependencies = dependencies;
  }

  /** Makes the messages that are beyond the limits at a store time stay removed, whatever the limits become. */
  keepRemoved(now: number): void {
    const { counters } = this.tail;
    const place = this.#retainedFrom(counters, now);
    // Later messages stay, even if `now` comes from a node whose clock is ahead.
    counters.removedTo = { ...place, timestamp: Math.min(place.timestamp, counters.lastTimestamp + 1) };
  }

  /** Reads the open block. */
  async load(database: Database): Promise<void> {
    const key = trimmedKey(this.id);
    const stored = await getValue(database, key);
    const { offset = 0, first = 0 } = stored === null ? {} : (readJson(key, stored) as RetentionRecord);
    this.trimmedTo = offset;
    this.#first = { ...this.#first, offset: first };
    const { tailStart, next } = this.tail.counters;
    if (!(await this.tail.load(database))) this.#reportDamage(tailStart, next);
  }

  /** See {@link StreamTail.advance}. */
  advance(offset: number, timestamp: number, changes: KeyChanges): void {
    this.tail.advance(offset, timestamp, changes);
    if (this.tail.counters.position > 0) return;
    this.trimmedTo = this.tail.counters.next;
    changes.push([trimmedKey(this.id), jsonValue({ offset: this.trimmedTo })]);
  }

  /** Returns the first retained record, or the place of the next record if the stream is empty. */
  async first(): Promise<RecordPlace> {
    const end = this.tail.committed;
    const isRetained = this.#retentionTest(end);
    if (this.#first.timestamp > -Infinity && isRetained(this.#first)) return this.#first;
    const found = await this.#withLeadingGap(end, await this.#search(end, isRetained));
    // Another search may have finished in the meantime.
    if (found.offset >= this.#first.offset) this.#first = found;
    return this.#first;
  }

  async extent(): Promise<StreamExtent> {
    const first = await this.first();
    const { next, position, lastTimestamp } = this.tail.committed;
    const isEmpty = first.offset === next;
    return {
      first: first.offset,
      next,
      bytes: position - first.position,
      // A message may have been appended since the stream was found empty.
      oldest: isEmpty ? null : first.timestamp > -Infinity ? first.timestamp : lastTimestamp,
      newest: isEmpty ? null : lastTimestamp,
      damagedBlocks: this.#damaged.size,
    };
  }

  /** Returns how much of the stream other limits would remove now. */
  async excess(limits: StreamLimits): Promise<{ readonly messages: number; readonly bytes: number }> {
    const first = await this.first();
    const end = this.tail.committed;
    const kept = await this.#search(end, this.#retentionTest(end, limits));
    return { messages: kept.offset - first.offset, bytes: kept.position - first.position };
  }

  async seek(position: StreamPosition, filter: TopicFilter | null): Promise<number> {
    if (position.kind === "offset") return position.offset;
    if (position.kind === "latest") return this.tail.committed.next;
    const { offset: first } = await this.first();
    const end = this.tail.committed;
    if (position.kind === "since") {
      const { steps } = this.#dependencies.time;
      const { time, timestamp: wanted } = position;
      const isLate = (stored: number): boolean =>
        wanted === undefined ? stored >= time : timestampAt(steps, stored, this.id) >= wanted;
      return (await this.#search(end, ({ offset, timestamp }) => offset >= first && isLate(timestamp))).offset;
    }
    if (position.kind !== "last") return first;
    if (filter === null || position.count === 0) return Math.max(first, end.next - position.count);
    return Math.max(first, await this.#dependencies.scans.run(() => this.#lastMatching(end, filter, position.count)));
  }

  async read(from: number, filter: TopicFilter | null): Promise<StreamPage> {
    for (;;) {
      const end = this.tail.committed;
      const start = Math.max(from, this.#first.offset);
      const { blocks, to, missing } = await this.#blocksFrom(end, start, filter);
      const lost = start - from + missing;
      const [block] = blocks;
      if (block === undefined) return pageOf([], to, lost);
      const oldest = findRecord(block, ({ offset }) => offset >= start);
      if (oldest === null || this.#retentionTest(end)(oldest)) return pageOf(blocks, oldest?.offset ?? to, lost);
      await this.first();
    }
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

  /** Returns a block, or null if it is corrupt or retention has deleted it. */
  async block({ start, end, position, size }: BlockSummary): Promise<Block | null> {
    const key = offsetKey(KeySpace.block, this.id, end);
    const stored = await getValue(this.#dependencies.database, key);
    const records = stored === null ? null : contentOf(key, stored);
    if (records?.length === size) return { start, position, records };
    this.#reportDamage(start, end);
    return null;
  }

  /** Reads up to `limit` blocks and logs the damage. Returns the offset at which to continue; null at the end. */
  async verify(from: number, limit: number): Promise<number | null> {
    let offset = Math.max(from, (await this.first()).offset);
    const { tailStart } = this.tail.committed;
    const summaries = await this.summariesFrom(offset, limit);
    for (const summary of summaries) {
      this.#reportDamage(offset, summary.start);
      await this.block(summary);
      offset = summary.end;
    }
    if (summaries.length === 0) this.#reportDamage(offset, tailStart);
    return summaries.length === 0 || offset >= tailStart ? null : offset;
  }

  /** Logs a range of unreadable messages once, unless retention has deleted it. */
  #reportDamage(start: number, end: number): void {
    if (end <= Math.max(start, this.#first.offset) || this.#damaged.has(end)) return;
    this.#damaged.add(end);
    const fields = {
      stream: localName(this.name),
      ...tenantField(this.name),
      firstOffset: start,
      messages: end - start,
    };
    this.#dependencies.logger.error("stream block is missing or corrupt; readers skip its messages", fields);
  }

  #retentionTest(end: StreamEnd, limits = this.retention): RecordTest {
    const from = this.#retainedFrom(end, this.#dependencies.time.now(), limits);
    const offsetMin = Math.max(this.#first.offset, from.offset);
    return ({ offset, position, timestamp }) =>
      offset >= offsetMin && position >= from.position && timestamp >= from.timestamp;
  }

  /** Returns the lower bounds that the present and the earlier limits set. */
  #retainedFrom({ next, position }: Readonly<StreamCounters>, now: number, limits = this.retention): RecordPlace {
    const { messagesMax, bytesMax, ageSecondsMax } = limits;
    const { removedTo = { offset: 0, position: 0, timestamp: 0 } } = this.tail.counters;
    return {
      offset: Math.max(removedTo.offset, next - (messagesMax ?? Infinity)),
      position: Math.max(removedTo.position, position - (bytesMax ?? Infinity)),
      timestamp: Math.max(removedTo.timestamp, now - (ageSecondsMax ?? Infinity) * 1000),
    };
  }

  #summariesOf(entries: readonly Entry[]): BlockSummary[] {
    return entries.flatMap(([key, stored]) => readSummary(key, stored, this.tail.counters.position) ?? []);
  }

  /** Extends a stream's start over missing blocks that may be within its limits, so that readers see the loss. */
  async #withLeadingGap(end: StreamEnd, found: RecordPlace): Promise<RecordPlace> {
    const offset = Math.max(this.trimmedTo, this.#first.offset, end.next - (this.retention.messagesMax ?? Infinity));
    const gap = {
      offset,
      timestamp: found.offset < end.next ? found.timestamp : end.lastTimestamp,
      position: found.position,
    };
    if (offset >= found.offset || !this.#retentionTest(end)(gap)) return found;
    const [oldest] = await this.summariesFrom(offset, 1);
    const isMissing = Math.min(oldest?.start ?? Infinity, end.tailStart) === found.offset;
    return isMissing && this.trimmedTo <= offset ? gap : found;
  }

  /** Finds the first record that passes the test, by a binary search over the index. */
  async #search(end: StreamEnd, test: RecordTest): Promise<RecordPlace> {
    let found: BlockSummary | null = null;
    for (let low = this.#first.offset, high = end.tailStart; low < high;) {
      const middle = Math.floor((low + high) / 2);
      const [summary] = await this.summariesFrom(middle, 1);
      if (summary === undefined || summary.end > end.tailStart) high = middle;
      else if (!test(lastPlaceOf(summary))) low = summary.end;
      else [found, high] = [summary, Math.min(middle, summary.start)];
    }
    for (let summary = found; summary !== null && summary.end <= end.tailStart;) {
      const block = await this.block(summary);
      // A reader that starts in a corrupt block must see the gap.
      const start = { offset: summary.start, timestamp: summary.lastTimestamp, position: summary.position };
      const place = block === null ? (test(start) ? start : null) : findRecord(block, test);
      if (place !== null) return place;
      summary = (await this.summariesFrom(summary.end, 1))[0] ?? null;
    }
    return findRecord(end.tail, test) ?? { offset: end.next, timestamp: -Infinity, position: end.position };
  }

  /**
   * Returns consecutive blocks, of which the first has or follows `start`. `to` is where reading continues, and
   * `missing` counts the messages before the blocks that cannot be read.
   */
  async #blocksFrom(
    end: StreamEnd,
    start: number,
    filter: TopicFilter | null,
  ): Promise<{ readonly blocks: readonly Block[]; readonly to: number; readonly missing: number }> {
    if (start >= end.tailStart) return { blocks: [end.tail], to: Math.max(start, end.next), missing: 0 };
    const mayMatch = blockTest(filter);
    const all = await this.summariesFrom(start, filter === null ? 3 : summariesPerRead);
    const summaries = all.filter((summary) => summary.end <= end.tailStart);
    // Before the first search, blocks that retention deleted in an earlier run cannot be told from missing blocks.
    if ((summaries[0]?.start ?? end.tailStart) > start) await this.first();
    if (summaries.length === 0) {
      this.#reportDamage(start, end.tailStart);
      return { blocks: [], to: end.tailStart, missing: end.tailStart - start };
    }
    const blocks: Block[] = [];
    let [to, missing, bytes] = [start, 0, 0];
    for (const summary of summaries) {
      const follows = summary.start <= to;
      if (blocks.length > 0 && (!follows || !mayMatch(summary) || bytes >= pageBytes)) break;
      if (!follows) {
        missing += summary.start - to;
        this.#reportDamage(to, summary.start);
      }
      const block = mayMatch(summary) ? await this.block(summary) : undefined;
      if (block === null && blocks.length > 0) break;
      if (block === null) missing += summary.end - Math.max(to, summary.start);
      else if (block !== undefined) blocks.push(block);
      bytes += block?.records.length ?? 0;
      to = summary.end;
    }
    return { blocks, to, missing };
  }

  /** Returns the offset of the matching message that is `count` from the end; 0 if there are fewer. */
  async #lastMatching(end: StreamEnd, filter: TopicFilter, count: number): Promise<number> {
    const filterBytes = Buffer.from(filter);
    let left = count;
    const findIn = ({ start, records }: Block): number | null => {
      const offsets: number[] = [];
      for (let at = 0, offset = start; at < records.length; at = recordEnd(records, at), offset++) {
        if (topicBytesMatch(filterBytes, records, topicStartOf(at), topicEndOf(records, at))) offsets.push(offset);
      }
      left -= offsets.length;
      return left > 0 ? null : (offsets[-left] ?? start);
    };
    const inTail = findIn(end.tail);
    if (inTail !== null) return inTail;
    const mayMatch = blockTest(filter);
    for await (const summary of this.#summariesBefore(end.tailStart)) {
      const block = mayMatch(summary) ? await this.block(summary) : null;
      const offset = block === null ? null : findIn(block);
      if (offset !== null) return offset;
    }
    return 0;
  }

  /** Yields the index entries of the retained blocks up to an offset, newest first. */
  async *#summariesBefore(end: number): AsyncGenerator<BlockSummary> {
    // The database reads only forwards, so read windows of offsets. A window grows while it has few blocks.
    for (let [to, window] = [end, summariesPerRead]; to > this.#first.offset;) {
      const from = Math.max(this.#first.offset, to - window);
      const [gte, lt] = [from, to].map((offset) => offsetKey(KeySpace.blockIndex, this.id, offset + 1));
      const entries = await readEntries(this.#dependencies.database, { gte: gte as Buffer, lt: lt as Buffer });
      yield* this.#summariesOf(entries).toReversed();
      to = from;
      window = entries.length < summariesPerRead ? Math.min(window * 2, windowOffsetsMax) : Math.ceil(window / 2);
    }
  }
}

/** An upper bound of the place of a block's last record. */
function lastPlaceOf({ end, lastTimestamp, position, size }: BlockSummary): RecordPlace {
  return { offset: end - 1, timestamp: lastTimestamp, position: position + size - 1 };
}

/** Copies the records from `start` on into a page. */
function pageOf(blocks: readonly Block[], start: number, lost: number): StreamPage {
  const parts = blocks.map(({ start: first, records }) => {
    let at = 0;
    for (let offset = first; offset < start && at < records.length; offset++) at = recordEnd(records, at);
    return records.subarray(at);
  });
  const bytes = Buffer.allocUnsafeSlow(parts.reduce((sum, part) => sum + part.length, 0));
  parts.reduce((at, part) => at + part.copy(bytes, at), 0);
  let count = 0;
  for (let at = 0; at < bytes.length; at = recordEnd(bytes, at)) count++;
  const bounds = new Uint32Array(count * 2);
  const timestamps = new Float64Array(count);
  for (let at = 0, index = 0; index < count; index++) {
    timestamps[index] = timestampOf(bytes, at);
    bounds[index * 2] = at + recordHead;
    at = recordEnd(bytes, at);
    bounds[index * 2 + 1] = at;
  }
  return { start, lost, bytes, bounds, timestamps };
}
