import type { TopicFilter } from "../../../foundation/protocol/mod.ts";
import { timestampAt } from "../clock-steps.ts";
import type { Database } from "../engine/database.ts";
import { joinBytes } from "../packed-values.ts";
import { CompactionIndex } from "./compaction-index.ts";
import type { StreamLimits } from "./destination.ts";
import { purgeTest } from "./erasure-rules.ts";
import {
  type Block,
  blockTest,
  findRecord,
  recordEnd,
  recordHead,
  recordMatches,
  type RecordPlace,
  recordsOf,
  type StreamRecord,
  timestampOf,
} from "./stream-block.ts";
import type { StreamStoreDependencies } from "./stream-host.ts";
import type { StreamExtent, StreamPage, StreamPosition } from "./stream-request.ts";
import { type StreamCounters, type StreamEnd, StreamTail } from "./stream-tail.ts";
import { jsonValue, type KeyChanges, trimmedKey } from "./stream-values.ts";
import { BlockReader, summariesPerRead } from "./block-reader.ts";
import { StreamCompaction } from "./stream-compaction.ts";
import { type Amount, StreamPurges } from "./stream-purges.ts";
import { StreamRetention } from "./stream-retention.ts";

/** A page ends with the block with which it reaches this size. */
const pageBytes = 96 * 1024;

/**
 * Reads one stream. The limits are applied when the stream is read, so they are exact. Whole blocks that are beyond
 * the limits are deleted later, by each node on its own. Purged and superseded messages are hidden in the same way,
 * until `StreamRewriter` has erased them.
 */
export class StoredStream {
  readonly id: number;
  readonly tail: StreamTail;
  readonly blocks: BlockReader;
  readonly retention: StreamRetention;
  readonly purges: StreamPurges;
  readonly compaction: StreamCompaction;
  readonly #dependencies: StreamStoreDependencies;

  constructor(id: number, counters: StreamCounters, dependencies: StreamStoreDependencies) {
    this.id = id;
    this.tail = new StreamTail(id, counters);
    this.blocks = new BlockReader(id, this.tail, () => this.retention.first.offset, dependencies);
    this.retention = new StreamRetention(this.blocks, () => this.compaction.index?.from ?? 0, dependencies);
    this.purges = new StreamPurges(this.blocks, this.retention);
    this.compaction = new StreamCompaction(this, dependencies);
    this.#dependencies = dependencies;
  }

  /** Reads the open block, but no closed block. */
  async load(database: Database): Promise<void> {
    await this.retention.load(database);
    await this.purges.load(database);
    const { tailStart, next } = this.tail.counters;
    if (!(await this.tail.load(database))) this.blocks.reportDamage(tailStart, next);
  }

  /** Returns the first retained record, or the place of the next record if the stream is empty. */
  async first(): Promise<RecordPlace> {
    if (this.tail.erasure.isCompacted) await this.compaction.update();
    return this.retention.check();
  }

  /** Adds the new records and rules to a commit. */
  flush(changes: KeyChanges): void {
    this.tail.flush(changes);
    this.purges.flush(changes);
  }

  /** See {@link StreamTail.advance}. */
  advance(offset: number, timestamp: number, changes: KeyChanges): void {
    this.tail.advance(offset, timestamp, changes);
    if (this.tail.counters.position > 0) return;
    this.retention.trimmedTo = this.tail.counters.next;
    changes.push([trimmedKey(this.id), jsonValue({ offset: this.retention.trimmedTo })]);
  }

  async extent(): Promise<StreamExtent> {
    const first = await this.first();
    const end = this.tail.committed;
    const { lastTimestamp, erasure } = end;
    const next = Math.max(first.offset, this.compaction.index?.to ?? end.next);
    const isErasing = this.purges.rules.some(({ kind }) => kind === "purge");
    const { messages, bytes } = this.compaction.index ?? (await this.purges.amountFrom(first, end));
    const isEmpty = messages === 0;
    const oldest = isEmpty || !this.purges.maySkip(first.offset) ? first.timestamp : await this.#oldestTimestamp(first);
    return {
      first: first.offset,
      next,
      bytes,
      // A message may have been appended since the stream was found empty.
      oldest: isEmpty ? null : oldest > -Infinity ? oldest : lastTimestamp,
      newest: isEmpty ? null : lastTimestamp,
      damagedBlocks: this.blocks.damagedBlocks,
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
    const { messages, bytes } = this.compaction.index ?? (await this.purges.amountFrom(first, end));
    const less = (kept: Amount): Amount => ({
      messages: Math.max(0, messages - kept.messages),
      bytes: Math.max(0, bytes - kept.bytes),
    });
    if (this.compaction.index === null && limits.messagesPerTopicMax === undefined) {
      return less(await this.purges.amountFrom(await this.blocks.search(end, this.retention.test(end, limits)), end));
    }
    const messagesPerTopicMax = Math.min(
      ...[limits, this.retention.limits].map((each) => each.messagesPerTopicMax ?? Infinity),
    );
    const trial = new CompactionIndex(first.offset, { ...limits, messagesPerTopicMax }, this.purges.committedRules, {
      bytes: 0,
    });
    await this.#dependencies.scans.run(() => this.compaction.fill(trial, end, limits));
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
      return (await this.blocks.search(end, ({ offset, timestamp }) => offset >= first && isLate(timestamp))).offset;
    }
    if (position.kind !== "last") return first;
    if ((filter === null && !this.purges.maySkip(first)) || position.count === 0)
      return Math.max(first, end.next - position.count);
    return Math.max(first, await this.#dependencies.scans.run(() => this.#lastMatching(end, filter, position.count)));
  }

  async read(from: number, filter: TopicFilter | null): Promise<StreamPage> {
    for (;;) {
      const hides = this.purges.maySkip(from) ? await this.hiddenTest() : null;
      const end = this.tail.committed;
      const start = Math.max(from, this.retention.first.offset);
      const { blocks, to, missing } = await this.#blocksFrom(end, start, filter);
      const lost = start - from + missing;
      const [block] = blocks;
      if (block === undefined) return pageOf([], to, lost);
      const oldest = findRecord(block, ({ offset }) => offset >= start);
      if (oldest === null) return pageOf([], to, lost);
      const isRetained = this.retention.test(end);
      // A position in a gap is an estimate, so it can fail a test that the erased first record has passed.
      if (isRetained(oldest) || (oldest.offset >= this.retention.first.offset && isRetained(this.retention.first))) {
        if (!this.purges.maySkip(from)) return pageOf(blocks, oldest.offset, lost);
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
    const { index } = this.compaction;
    // An index that is being rebuilt does not know all superseded records yet.
    if (index !== null && this.compaction.isRebuilding) return this.hiddenTest();
    return index === null
      ? purgeTest(this.purges.committedRules)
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
        const [summary] = offset < tail.start ? await this.blocks.summariesFrom(offset, 1) : [];
        const block = summary === undefined ? tail : await this.blocks.block(summary);
        if (block === null || block.start > offset) return "lost";
        current = { end: summary?.end ?? next, records: recordsOf(block, offset) };
      }
      const record = current.records.find((each) => each.offset === offset);
      return record === undefined || hides(record) ? "erased" : record.bytes;
    };
  }

  /** Reads up to `limit` blocks and logs the damage. Returns the offset at which to continue; null at the end. */
  async verify(from: number, limit: number): Promise<number | null> {
    let offset = Math.max(from, (await this.first()).offset);
    const { tailStart } = this.tail.committed;
    const summaries = await this.blocks.summariesFrom(offset, limit);
    for (const summary of summaries) {
      this.blocks.reportDamage(offset, summary.start);
      await this.blocks.block(summary);
      offset = summary.end;
    }
    if (summaries.length === 0) this.blocks.reportDamage(offset, tailStart);
    return summaries.length === 0 || offset >= tailStart ? null : offset;
  }

  /** Skips gaps, and a few blocks of hidden records. */
  async #oldestTimestamp({ offset, timestamp }: RecordPlace): Promise<number> {
    const hides = await this.hiddenTest();
    let blocksLeft = 8;
    for await (const records of this.blocks.scan(offset, this.tail.committed.next)) {
      const found = records.find((record) => blocksLeft === 0 || !hides(record));
      if (found !== undefined || blocksLeft-- === 0) return found?.timestamp ?? timestamp;
    }
    return timestamp;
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
    const all = await this.blocks.summariesFrom(start, filter === null ? 3 : summariesPerRead);
    const summaries = all.filter((summary) => summary.end <= end.tailStart);
    // Before the first search, blocks that retention deleted in an earlier run cannot be told from missing blocks.
    if ((summaries[0]?.start ?? end.tailStart) > start) await this.first();
    // The open block may have been closed and merged since.
    if (summaries.length === 0 && (all[0]?.start ?? Infinity) < end.tailStart && end !== this.tail.committed) {
      return this.#blocksFrom(this.tail.committed, start, filter);
    }
    if (summaries.length === 0) {
      this.blocks.reportDamage(start, end.tailStart);
      return { blocks: [], to: end.tailStart, missing: end.tailStart - start };
    }
    const blocks: Block[] = [];
    let [to, missing, bytes] = [start, 0, 0];
    for (const summary of summaries) {
      const follows = summary.start <= to;
      if (blocks.length > 0 && (summary.start !== to || !mayMatch(summary) || bytes >= pageBytes)) break;
      if (!follows) {
        missing += summary.start - to;
        this.blocks.reportDamage(to, summary.start);
      }
      const block = mayMatch(summary) ? await this.blocks.block(summary) : undefined;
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
    for await (const summary of this.blocks.summariesBefore(end.tailStart)) {
      const block = mayMatch(summary) ? await this.blocks.block(summary) : null;
      const offset = block === null ? null : findIn(block);
      if (offset !== null) return offset;
    }
    return 0;
  }
}

/** Copies the records from `start` on into a page. */
function pageOf(blocks: readonly Block[], start: number, lost: number): StreamPage {
  const parts = blocks.map(({ start: first, records }) => {
    let at = 0;
    for (let offset = first; offset < start && at < records.length; offset++) at = recordEnd(records, at);
    return records.subarray(at);
  });
  const bytes = joinBytes(parts);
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
