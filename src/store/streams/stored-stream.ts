import { nextTurn, Semaphore } from "../../base/mod.ts";
import { localName, tenantField, type TopicFilter } from "../../protocol/mod.ts";
import { timestampAt } from "../clock-steps.ts";
import { KeySpace } from "../events/store-keys.ts";
import { type Database, type Entry, getValue, readEntries } from "../engine/database.ts";
import { CompactionIndex } from "./compaction-index.ts";
import type { StreamLimits } from "./destination.ts";
import { type Erasure, type ErasureRule, ErasureRules, purgeTest } from "./erasure-rules.ts";
import {
  type Block,
  type BlockSummary,
  blockTest,
  blockWithGaps,
  findRecord,
  offsetsIn,
  readSummary,
  recordEnd,
  recordHead,
  recordMatches,
  type RecordPlace,
  recordsOf,
  type StreamRecord,
  timestampOf,
} from "./stream-block.ts";
import type { StreamCommand } from "./stream-command.ts";
import type { StreamStoreDependencies } from "./stream-host.ts";
import type { StreamExtent, StreamPage, StreamPosition } from "./stream-request.ts";
import { blockBytes, type StreamCounters, type StreamEnd, StreamTail } from "./stream-tail.ts";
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

/** A number of messages, and their size. */
interface Amount {
  readonly messages: number;
  readonly bytes: number;
}

/** The gaps of a closed block. */
type BlockGaps = Pick<BlockSummary, "start" | "erased" | "erasedBytes">;

/**
 * Reads one stream. The limits are applied when the stream is read, so they are exact. Whole blocks that are beyond
 * the limits are deleted later, by each node on its own. Purged and superseded messages are hidden in the same way,
 * until `StreamRewriter` has erased them.
 */
export class StoredStream {
  readonly id: number;
  readonly tail: StreamTail;
  readonly rules: ErasureRules;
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
  /** The index of a compacted stream, and a text that changes when the index must be rebuilt. */
  #compaction: { readonly index: CompactionIndex; readonly basis: string } | null = null;
  readonly #indexing = new Semaphore(1);
  /** The blocks that had gaps when the stream had these rules, up to an offset. */
  #gaps: { readonly rules: readonly ErasureRule[]; readonly to: number; readonly blocks: Promise<BlockGaps[]> } | null =
    null;
  #isRebuilding = false;
  #isClosed = false;

  constructor(id: number, counters: StreamCounters, dependencies: StreamStoreDependencies) {
    this.id = id;
    this.tail = new StreamTail(id, counters);
    this.rules = new ErasureRules(id);
    this.#dependencies = dependencies;
  }

  /** Null unless the stream is compacted and has been read. */
  get index(): CompactionIndex | null {
    return this.#compaction?.index ?? null;
  }

  /** The rules that readers may see. */
  get committedRules(): readonly ErasureRule[] {
    return this.rules.all.filter(({ number }) => number <= (this.tail.committed.erasure?.rules ?? 0));
  }

  erase({ filter, first = 0, before, messages }: StreamCommand & { kind: "erase" }, changes: KeyChanges): void {
    const { tail } = this;
    const { removedTo = { offset: 0, position: 0, timestamp: 0 } } = tail.counters;
    tail.counters.removedTo = { ...removedTo, offset: Math.max(removedTo.offset, first) };
    if (filter === null) tail.trim(before, changes);
    else tail.closeBefore(before, changes);
    this.#addRule({ kind: "purge", filter, before: Math.min(before, tail.counters.next) });
    tail.counters.erasure = { ...tail.erasure, purged: tail.erasure.purged + messages, gapsEnd: tail.counters.next };
  }

  /** Call before {@link retention} changes, so that a higher limit does not bring superseded messages back. */
  limitPerTopic(limit: number = Infinity): void {
    const { tail } = this;
    const { messagesPerTopicMax = Infinity } = this.retention;
    if (limit > messagesPerTopicMax) this.#addRule({ kind: "limit", messagesPerTopicMax, before: tail.counters.next });
    if (limit < Infinity) tail.counters.erasure = { ...tail.erasure, isCompacted: true };
  }

  /** Adds the new records and rules to a commit. */
  flush(changes: KeyChanges): void {
    this.tail.flush(changes);
    this.rules.flush(changes);
  }

  /** Call when the stream has been deleted. */
  close(): void {
    this.#isClosed = true;
    this.index?.[Symbol.dispose]();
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
    await this.rules.load(database);
    const rules = this.rules.all.at(-1)?.number ?? 0;
    // A repair may have lost the counter, and a purge must still apply.
    if (rules > this.tail.erasure.rules)
      this.tail.counters.erasure = { ...this.tail.erasure, rules, gapsEnd: this.tail.counters.next };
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
    if (this.tail.erasure.isCompacted) await this.#indexing.run(() => this.#updateIndex());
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
    const end = this.tail.committed;
    const { lastTimestamp, erasure } = end;
    const next = Math.max(first.offset, this.index?.to ?? end.next);
    const isErasing = this.rules.all.some(({ kind }) => kind === "purge");
    const { messages, bytes } = this.index ?? (await this.#amountFrom(first, end));
    const isEmpty = messages === 0;
    const oldest = isEmpty || !this.#maySkip(first.offset) ? first.timestamp : await this.#oldestTimestamp(first);
    return {
      first: first.offset,
      next,
      bytes,
      // A message may have been appended since the stream was found empty.
      oldest: isEmpty ? null : oldest > -Infinity ? oldest : lastTimestamp,
      newest: isEmpty ? null : lastTimestamp,
      damagedBlocks: this.#damaged.size,
      ...(erasure && {
        erased: Math.max(0, next - first.offset - messages),
        purged: erasure.purged,
        isErasing,
        isCompacted: erasure.isCompacted,
      }),
    };
  }

  /** Returns how much of the stream other limits would remove now. */
  async excess(limits: StreamLimits): Promise<Amount> {
    const first = await this.first();
    const end = this.tail.committed;
    const { messages, bytes } = this.index ?? (await this.#amountFrom(first, end));
    const less = (kept: Amount): Amount => ({
      messages: Math.max(0, messages - kept.messages),
      bytes: Math.max(0, bytes - kept.bytes),
    });
    if (this.index === null && limits.messagesPerTopicMax === undefined) {
      return less(await this.#amountFrom(await this.#search(end, this.#retentionTest(end, limits)), end));
    }
    const messagesPerTopicMax = Math.min(
      ...[limits, this.retention].map((each) => each.messagesPerTopicMax ?? Infinity),
    );
    const trial = new CompactionIndex(first.offset, { ...limits, messagesPerTopicMax }, this.committedRules, {
      bytes: 0,
    });
    await this.#dependencies.scans.run(() => this.#fillIndex(trial, end, limits));
    return less(trial);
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
    if ((filter === null && !this.#maySkip(first)) || position.count === 0)
      return Math.max(first, end.next - position.count);
    return Math.max(first, await this.#dependencies.scans.run(() => this.#lastMatching(end, filter, position.count)));
  }

  async read(from: number, filter: TopicFilter | null): Promise<StreamPage> {
    for (;;) {
      const hides = this.#maySkip(from) ? await this.hiddenTest() : null;
      const end = this.tail.committed;
      const start = Math.max(from, this.#first.offset);
      const { blocks, to, missing } = await this.#blocksFrom(end, start, filter);
      const lost = start - from + missing;
      const [block] = blocks;
      if (block === undefined) return pageOf([], to, lost);
      const oldest = findRecord(block, ({ offset }) => offset >= start);
      if (oldest === null) return pageOf([], to, lost);
      const isRetained = this.#retentionTest(end);
      // A position in a gap is an estimate, so it can fail a test that the erased first record has passed.
      if (isRetained(oldest) || (oldest.offset >= this.#first.offset && isRetained(this.#first))) {
        if (!this.#maySkip(from)) return pageOf(blocks, oldest.offset, lost);
        // The first purge has overlapped this read.
        if (hides === null) continue;
        const records = blocks.flatMap((each) => recordsOf(each, start)).filter((record) => !hides(record));
        const joined = { ...block, start: oldest.offset, records: Buffer.concat(records.map(({ bytes }) => bytes)) };
        const sparse = { offsets: Float64Array.from(records, ({ offset }) => offset), end: to };
        return { ...pageOf([joined], oldest.offset, lost), sparse };
      }
      await this.first();
    }
  }

  /** Returns a test for purged and superseded records. Call before reading the blocks, because rules are deleted. */
  async hiddenTest(): Promise<(record: StreamRecord) => boolean> {
    if (this.tail.erasure.isCompacted) await this.first();
    const { index } = this;
    // An index that is being rebuilt does not know all superseded records yet.
    if (index !== null && this.#isRebuilding) return this.hiddenTest();
    return index === null
      ? purgeTest(this.committedRules)
      : (record) => record.offset < index.from || index.hides(record);
  }

  /** Returns a function that finds the records at ascending offsets, and reads each block once. */
  async finder(): Promise<(offset: number) => Promise<Buffer | "lost" | "erased">> {
    const [hides, first] = [await this.hiddenTest(), await this.first()];
    const { tail, next } = this.tail.committed;
    let current = { end: 0, records: [] as StreamRecord[] };
    return async (offset) => {
      if (offset < first.offset) return "lost";
      if (offset >= current.end) {
        const [summary] = offset < tail.start ? await this.summariesFrom(offset, 1) : [];
        const block = summary === undefined ? tail : await this.block(summary);
        if (block === null || block.start > offset) return "lost";
        current = { end: summary?.end ?? next, records: recordsOf(block, offset) };
      }
      const record = current.records.find((each) => each.offset === offset);
      return record === undefined || hides(record) ? "erased" : record.bytes;
    };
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

  #addRule(erasure: Erasure): void {
    const number = this.tail.erasure.rules + 1;
    this.tail.counters.erasure = { ...this.tail.erasure, rules: number };
    this.rules.add({ ...erasure, number });
  }

  /** Returns true if a block that has or follows an offset may have gaps or hidden records. */
  #maySkip(offset: number): boolean {
    const { erasure } = this.tail.counters;
    // An import can leave a gap in a block that continues after `gapsEnd`. No block has this many messages.
    return erasure !== undefined && (erasure.isCompacted || offset < erasure.gapsEnd + blockBytes / recordHead);
  }

  async #updateIndex(): Promise<void> {
    if (this.#isClosed) return;
    const { compactionMemory, logger } = this.#dependencies;
    const end = this.tail.committed;
    const basis = `${end.erasure?.rules} ${this.retention.messagesPerTopicMax} ${this.#damaged.size}`;
    if (this.#compaction?.basis !== basis) {
      const from = Math.max(this.#first.offset, this.index?.from ?? 0, end.removedTo?.offset ?? 0);
      // A raised limit applies before its commit, so its rule must apply then too.
      const rules = [...this.committedRules, ...this.rules.all.filter(({ kind }) => kind === "limit")];
      this.index?.[Symbol.dispose]();
      this.#compaction = { basis, index: new CompactionIndex(from, this.retention, rules, compactionMemory) };
      this.#isRebuilding = true;
    }
    const { index } = this.#compaction;
    const wasFull = index.isFull;
    await this.#fillIndex(index, end, this.retention);
    this.#isRebuilding = false;
    if (wasFull || !index.isFull) return;
    const message = "stream has too many topics for max_messages_per_topic; further topics keep all their messages";
    logger.warn(message, { stream: localName(this.name), ...tenantField(this.name) });
  }

  /** Adds the new records to an index, and removes the records that are beyond the limits. */
  async #fillIndex(index: CompactionIndex, end: StreamEnd, limits: StreamLimits): Promise<void> {
    for await (const records of this.scan(index.to, end.next)) for (const record of records) index.push(record);
    index.to = Math.max(index.to, end.next);
    const isRetained = placeTest(
      this.#retainedFrom(end, this.#dependencies.time.now(), { ...limits, messagesMax: null, bytesMax: null }),
    );
    if (!index.exceeds(limits) && isRetained(this.#first)) return;
    for await (const records of this.scan(index.from, index.to)) {
      for (const record of records) {
        if (!index.exceeds(limits) && isRetained(record)) return;
        index.shift(record);
      }
    }
  }

  /** Skips gaps, and a few blocks of hidden records. */
  async #oldestTimestamp({ offset, timestamp }: RecordPlace): Promise<number> {
    const hides = await this.hiddenTest();
    let blocksLeft = 8;
    for await (const records of this.scan(offset, this.tail.committed.next)) {
      const found = records.find((record) => blocksLeft === 0 || !hides(record));
      if (found !== undefined || blocksLeft-- === 0) return found?.timestamp ?? timestamp;
    }
    return timestamp;
  }

  /** Counts the messages from a place on. A purged message counts until the rewrite has ended. */
  async #amountFrom(place: RecordPlace, end: StreamEnd): Promise<Amount> {
    const gapsEnd = end.erasure?.gapsEnd ?? 0;
    if (place.offset >= gapsEnd) return { messages: end.next - place.offset, bytes: end.position - place.position };
    const records = recordsOf(end.tail, place.offset);
    let [messages, bytes] = [0, 0];
    const [head] = await this.summariesFrom(place.offset, 1);
    if (head !== undefined && head.end <= end.tailStart) {
      const block = await this.block(head);
      if (block !== null) records.push(...recordsOf(block, place.offset));
      [messages, bytes] = [end.tailStart - head.end, end.tail.position - head.position - head.size];
      const to = Math.min(gapsEnd, end.tailStart);
      if (this.#gaps?.rules !== this.rules.all || this.#gaps.to !== to)
        this.#gaps = { rules: this.rules.all, to, blocks: this.#readGaps(to) };
      for (const { start, erased, erasedBytes } of await this.#gaps.blocks) {
        if (start >= head.end) [messages, bytes] = [messages - erased, bytes - erasedBytes];
      }
    }
    return {
      messages: messages + records.length,
      bytes: records.reduce((sum, each) => sum + each.bytes.length, bytes),
    };
  }

  async #readGaps(to: number): Promise<BlockGaps[]> {
    const blocks: BlockGaps[] = [];
    for (let { offset } = this.#first; offset < to;) {
      const summaries = await this.summariesFrom(offset, summariesPerRead).catch((error: unknown) => {
        this.#gaps = null;
        throw error;
      });
      for (const { start, erased, erasedBytes } of summaries)
        if (erased > 0) blocks.push({ start, erased, erasedBytes });
      offset = summaries.at(-1)?.end ?? to;
    }
    return blocks;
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
    // Blocks must outlast their records in the index, so the index alone decides.
    const from = this.tail.erasure.isCompacted
      ? { offset: this.index?.from ?? 0, position: 0, timestamp: 0 }
      : this.#retainedFrom(end, this.#dependencies.time.now(), limits);
    return placeTest({ ...from, offset: Math.max(this.#first.offset, from.offset) });
  }

  /** Returns the lower bounds that the present and the earlier limits set. */
  #retainedFrom({ next, position }: Readonly<StreamCounters>, now: number, limits = this.retention): RecordPlace {
    const { ageSecondsMax } = limits;
    // The index of a compacted stream applies these two limits.
    const { messagesMax = null, bytesMax = null } = this.tail.erasure.isCompacted ? {} : limits;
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
    // The open block may have been closed and merged since.
    if (summaries.length === 0 && (all[0]?.start ?? Infinity) < end.tailStart && end !== this.tail.committed) {
      return this.#blocksFrom(this.tail.committed, start, filter);
    }
    if (summaries.length === 0) {
      this.#reportDamage(start, end.tailStart);
      return { blocks: [], to: end.tailStart, missing: end.tailStart - start };
    }
    const blocks: Block[] = [];
    let [to, missing, bytes] = [start, 0, 0];
    for (const summary of summaries) {
      const follows = summary.start <= to;
      if (blocks.length > 0 && (summary.start !== to || !mayMatch(summary) || bytes >= pageBytes)) break;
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
  async #lastMatching(end: StreamEnd, filter: TopicFilter | null, count: number): Promise<number> {
    const filterBytes = filter === null ? null : Buffer.from(filter);
    const hides = await this.hiddenTest();
    let left = count;
    const findIn = (block: Block): number | null => {
      const found = recordsOf(block).filter(
        (record) => (filterBytes === null || recordMatches(record, filterBytes)) && !hides(record),
      );
      left -= found.length;
      return left > 0 ? null : (found[-left]?.offset ?? block.start);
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
      const summaries = this.#summariesOf(entries);
      yield* summaries.toReversed();
      to = Math.min(from, summaries[0]?.start ?? from);
      window = entries.length < summariesPerRead ? Math.min(window * 2, windowOffsetsMax) : Math.ceil(window / 2);
    }
  }
}

function placeTest(from: RecordPlace): RecordTest {
  return ({ offset, position, timestamp }) =>
    offset >= from.offset && position >= from.position && timestamp >= from.timestamp;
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
