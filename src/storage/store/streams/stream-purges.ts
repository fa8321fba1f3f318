import type { Database } from "../engine/database.ts";
import { type Erasure, type ErasureRule, ErasureRules } from "./erasure-rules.ts";
import { type BlockSummary, recordHead, type RecordPlace, recordsOf } from "./stream-block.ts";
import type { StreamCommand } from "./stream-command.ts";
import { blockBytes, type StreamEnd } from "./stream-tail.ts";
import type { KeyChanges } from "./stream-values.ts";
import { type BlockReader, summariesPerRead } from "./block-reader.ts";
import type { StreamRetention } from "./stream-retention.ts";

/** A number of messages, and their size. */
export interface Amount {
  readonly messages: number;
  readonly bytes: number;
}

/** The gaps of a closed block. */
type BlockGaps = Pick<BlockSummary, "start" | "erased" | "erasedBytes">;

/** Records which messages of a stream are to be erased, and accounts for the gaps that they leave. */
export class StreamPurges {
  readonly rules: ErasureRules;
  readonly #blocks: BlockReader;
  readonly #retention: StreamRetention;
  /** The blocks that had gaps when the stream had these rules, up to an offset. */
  #gaps: { readonly rules: readonly ErasureRule[]; readonly to: number; readonly blocks: Promise<BlockGaps[]> } | null =
    null;

  constructor(blocks: BlockReader, retention: StreamRetention) {
    this.rules = new ErasureRules(blocks.id);
    this.#blocks = blocks;
    this.#retention = retention;
  }

  async load(database: Database): Promise<void> {
    const { tail } = this.#blocks;
    await this.rules.load(database, tail.erasure);
    const rules = this.rules.all.at(-1)?.number ?? 0;
    // A repair may have lost the counter, and a purge must still apply.
    if (rules > tail.erasure.rules) tail.counters.erasure = { ...tail.erasure, rules, gapsEnd: tail.counters.next };
  }

  /** The rules that readers may see. */
  get committedRules(): readonly ErasureRule[] {
    return this.rules.all.filter(({ number }) => number <= (this.#blocks.tail.committed.erasure?.rules ?? 0));
  }

  erase({ filter, first = 0, before, messages }: StreamCommand & { kind: "erase" }, changes: KeyChanges): void {
    const { tail } = this.#blocks;
    const { removedTo = { offset: 0, position: 0, timestamp: 0 } } = tail.counters;
    tail.counters.removedTo = { ...removedTo, offset: Math.max(removedTo.offset, first) };
    if (filter === null) tail.trim(before, changes);
    else tail.closeBefore(before, changes);
    this.#addRule({ kind: "purge", filter, before: Math.min(before, tail.counters.next) });
    tail.counters.erasure = { ...tail.erasure, purged: tail.erasure.purged + messages, gapsEnd: tail.counters.next };
  }

  /** Call before the limits change, so that a higher limit does not bring superseded messages back. */
  limitPerTopic(limit: number = Infinity): void {
    const { tail } = this.#blocks;
    const { messagesPerTopicMax = Infinity } = this.#retention.limits;
    if (limit > messagesPerTopicMax) this.#addRule({ kind: "limit", messagesPerTopicMax, before: tail.counters.next });
    if (limit < Infinity) tail.counters.erasure = { ...tail.erasure, isCompacted: true };
  }

  /** Returns true if a block that has or follows an offset may have gaps or hidden records. */
  maySkip(offset: number): boolean {
    const { erasure } = this.#blocks.tail.counters;
    // An import can leave a gap in a block that continues after `gapsEnd`. No block has this many messages.
    return erasure !== undefined && (erasure.isCompacted || offset < erasure.gapsEnd + blockBytes / recordHead);
  }

  /** Counts the messages from a place on. A purged message counts until the rewrite has ended. */
  async amountFrom(place: RecordPlace, end: StreamEnd): Promise<Amount> {
    const gapsEnd = end.erasure?.gapsEnd ?? 0;
    if (place.offset >= gapsEnd) return { messages: end.next - place.offset, bytes: end.position - place.position };
    const records = recordsOf(end.tail, place.offset);
    let [messages, bytes] = [0, 0];
    const [head] = await this.#blocks.summariesFrom(place.offset, 1);
    if (head !== undefined && head.end <= end.tailStart) {
      const block = await this.#blocks.block(head);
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

  #addRule(erasure: Erasure): void {
    const number = this.#blocks.tail.erasure.rules + 1;
    this.#blocks.tail.counters.erasure = { ...this.#blocks.tail.erasure, rules: number };
    this.rules.add({ ...erasure, number });
  }

  async #readGaps(to: number): Promise<BlockGaps[]> {
    const blocks: BlockGaps[] = [];
    for (let { offset } = this.#retention.first; offset < to;) {
      const summaries = await this.#blocks.summariesFrom(offset, summariesPerRead).catch((error: unknown) => {
        this.#gaps = null;
        throw error;
      });
      for (const { start, erased, erasedBytes } of summaries)
        if (erased > 0) blocks.push({ start, erased, erasedBytes });
      offset = summaries.at(-1)?.end ?? to;
    }
    return blocks;
  }
}
