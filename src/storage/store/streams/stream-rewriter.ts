// Erases the hidden messages of a stream from this node's files. A segment file is deleted only with its last block, so
// a *pass* writes all closed blocks again. A pass that a restart interrupts starts over, because its rules are stored.
import type { Database } from "../engine/database.ts";
import { EntryList } from "../engine/entries.ts";
import { KeySpace } from "../events/store-keys.ts";
import type { ErasureRule } from "./erasure-rules.ts";
import type { StoredStream } from "./stored-stream.ts";
import {
  blockSpanMax,
  type BlockSummary,
  blockWithGaps,
  recordsOf,
  type StreamRecord,
  summarize,
} from "./stream-block.ts";
import { blockBytes } from "./stream-tail.ts";
import { offsetKey, taggedValue } from "./stream-values.ts";

/** Superseded messages are erased when they have this size, and half the size of the remaining messages. */
const garbageBytesMin = 128 * 1024;

/** A step reads this much, and a multiple of what has been appended since the last step, so that it keeps up. */
const stepBytes = { least: 2 * 1024 * 1024, perAppended: 4, most: 64 * 1024 * 1024 } as const;

interface Pass {
  readonly rules: readonly ErasureRule[];
  offset: number;
  readonly end: number;
}

/** Rewrites the blocks of one stream in steps. No block may be deleted during a step. */
export class StreamRewriter {
  readonly #stream: StoredStream;
  readonly #database: Database;
  #pass: Pass | null = null;
  /** The number of the last rule whose space a pass has begun to free without a checkpoint. */
  #freedRule = 0;
  /** The end of the stream at the last step. */
  #position: number;

  constructor(stream: StoredStream, database: Database) {
    this.#stream = stream;
    this.#database = database;
    this.#position = stream.tail.committed.position;
  }

  /** Returns true if there is more to do now. */
  async step(): Promise<boolean> {
    const { position, erasure } = this.#stream.tail.committed;
    const appended = position - this.#position;
    this.#position = position;
    const { problem } = this.#database;
    if (erasure === undefined || (problem !== null && problem.kind !== "disk_full")) return false;
    const pass = (this.#pass ??= await this.#begin());
    if (pass === null) return false;
    let left = Math.min(stepBytes.most, stepBytes.least + appended * stepBytes.perAppended);
    while (pass.offset < pass.end) {
      if (left <= 0) return true;
      const read = await this.#rewriteNext(pass);
      if (read === null) return false;
      left -= read;
    }
    if (pass.rules.length > 0 && (await this.#scrub())) {
      await this.#stream.purges.deleteRules(this.#database, pass.rules);
    }
    this.#pass = null;
    return false;
  }

  async #begin(): Promise<Pass | null> {
    const { tail, compaction, purges } = this.#stream;
    const [{ index }, { committedRules }] = [compaction, purges];
    const rules = committedRules.filter(({ before }) => before <= tail.committed.tailStart);
    if (rules.length === 0 && (index === null || index.garbageBytes < Math.max(garbageBytesMin, index.bytes / 2)))
      return null;
    // No block that this pass leaves in place may share a file with a purged message.
    const isScrubbed = rules.length === 0 || (await this.#scrub());
    if (!isScrubbed) {
      // This pass only frees space. The rules stay, so another pass follows once a checkpoint fits.
      const last = rules.at(-1)?.number ?? 0;
      if (last <= this.#freedRule) return null;
      this.#freedRule = last;
    }
    if (index !== null) index.garbageBytes = 0;
    return { rules: isScrubbed ? rules : [], offset: 0, end: tail.committed.tailStart };
  }

  /** Returns false if the disk is too full for a checkpoint. */
  async #scrub(): Promise<boolean> {
    try {
      await this.#database.scrub(this.#stream.id);
      return true;
    } catch (error) {
      if (this.#database.problem?.kind !== "disk_full") throw error;
      return false;
    }
  }

  /** Merges the next blocks into one block. Returns the bytes that it has read; null if the disk has no room. */
  async #rewriteNext(pass: Pass): Promise<number | null> {
    const stream = this.#stream;
    const hides = await stream.hiddenTest();
    const merged: BlockSummary[] = [];
    const kept: StreamRecord[] = [];
    let to = pass.end;
    let read = 0;
    let keptBytes = 0;
    for (const summary of await stream.blocks.summariesFrom(pass.offset, 32)) {
      const first = merged[0] ?? summary;
      const span = Math.max(summary.end - first.start, summary.position + summary.size - first.position);
      const fits = summary.start === to && span < blockSpanMax && keptBytes < blockBytes * 0.75;
      if (summary.start >= pass.end || (merged.length > 0 && !fits)) break;
      const block = await stream.blocks.block(summary);
      to = summary.end;
      if (block === null) break;
      const records = recordsOf(block).filter((record) => !hides(record));
      merged.push(summary);
      kept.push(...records);
      keptBytes = records.reduce((sum, { bytes }) => sum + bytes.length, keptBytes);
      read += block.records.length;
    }
    // A rewrite needs space before it frees space.
    if (this.#database.problem?.kind === "disk_full") await this.#database.releasePurgeClaim?.();
    if (keptBytes > Math.max(0, this.#database.rewriteBytes ?? Infinity)) return null;
    await this.#replace(merged, kept);
    pass.offset = to;
    return read;
  }

  async #replace(merged: readonly BlockSummary[], kept: readonly StreamRecord[]): Promise<void> {
    const [first, last] = [merged[0], merged.at(-1)];
    if (first === undefined || last === undefined) return;
    const { start, position } = first;
    const block = blockWithGaps({ ...last, start, position, size: last.position + last.size - position }, kept);
    const batch = new EntryList();
    for (const space of [KeySpace.block, KeySpace.blockIndex]) {
      for (const { end } of merged.slice(0, -1)) batch.delete(offsetKey(space, this.#stream.id, end));
      const key = offsetKey(space, this.#stream.id, last.end);
      batch.putWithChecksum(key, space === KeySpace.block ? taggedValue(block.records) : summarize(block));
    }
    await this.#database.write(batch, "later");
  }
}
