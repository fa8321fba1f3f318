import { type Database, readEntries } from "../engine/database.ts";
import { EntryList } from "../engine/entries.ts";
import { KeySpace } from "../events/store-keys.ts";
import type { Erasure, ErasureRule } from "./erasure-rules.ts";
import { type BlockSummary, recordHead, type RecordPlace, recordsOf } from "./stream-block.ts";
import type { StreamCommand } from "./stream-command.ts";
import { blockBytes, type StreamEnd } from "./stream-tail.ts";
import { jsonValue, type KeyChanges, offsetKey, rangeOf, readJson } from "./stream-values.ts";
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
  /** The rules that this node has not applied to its files, oldest first and even uncommitted. A change replaces it. */
  rules: readonly ErasureRule[] = [];
  readonly #unwritten: ErasureRule[] = [];
  readonly #blocks: BlockReader;
  readonly #retention: StreamRetention;
  /** The blocks that had gaps when the stream had these rules, up to an offset. */
  #gaps: { readonly rules: readonly ErasureRule[]; readonly to: number; readonly blocks: Promise<BlockGaps[]> } | null =
    null;

  constructor(blocks: BlockReader, retention: StreamRetention) {
    this.#blocks = blocks;
    this.#retention = retention;
  }

  /** @throws AkasaError `store_damaged`, also if the stream has had rules and a rule may be lost */
  async load(database: Database): Promise<void> {
    const { id, tail } = this.#blocks;
    const range = { ...rangeOf(KeySpace.delivery, id), gte: this.#keyOf(1), needsAllRows: tail.erasure.rules > 0 };
    this.rules = (await readEntries(database, range)).map(([key, stored]) => readJson(key, stored) as ErasureRule);
    const rules = this.rules.at(-1)?.number ?? 0;
    // A repair may have lost the counter, and a purge must still apply.
    if (rules > tail.erasure.rules) tail.counters.erasure = { ...tail.erasure, rules, gapsEnd: tail.counters.next };
  }

  /** The rules that readers may see. */
  get committedRules(): readonly ErasureRule[] {
    return this.rules.filter(({ number }) => number <= (this.#blocks.tail.committed.erasure?.rules ?? 0));
  }

  erase({ filter, first = 0, before, messages }: StreamCommand & { kind: "erase" }, changes: KeyChanges): void {
    const { tail } = this.#blocks;
    const { removedTo = { offset: 0, position: 0, timestamp: 0 } } = tail.counters;
    const end = Math.min(before, tail.counters.next);
    tail.counters.removedTo = { ...removedTo, offset: Math.max(removedTo.offset, first, filter === null ? end : 0) };
    tail.closeBefore(end, changes);
    this.#addRule({ kind: "purge", filter, before: end });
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
      if (this.#gaps?.rules !== this.rules || this.#gaps.to !== to)
        this.#gaps = { rules: this.rules, to, blocks: this.#readGaps(to) };
      for (const { start, erased, erasedBytes } of await this.#gaps.blocks) {
        if (start >= head.end) [messages, bytes] = [messages - erased, bytes - erasedBytes];
      }
    }
    return {
      messages: messages + records.length,
      bytes: records.reduce((sum, each) => sum + each.bytes.length, bytes),
    };
  }

  flush(changes: KeyChanges): void {
    for (const rule of this.#unwritten.splice(0)) changes.push([this.#keyOf(rule.number), jsonValue(rule)]);
  }

  async deleteRules(database: Database, rules: readonly ErasureRule[]): Promise<void> {
    const batch = new EntryList();
    for (const { number } of rules) batch.delete(this.#keyOf(number));
    await database.write(batch, "later");
    this.rules = this.rules.filter((rule) => !rules.includes(rule));
  }

  #keyOf(number: number): Buffer {
    return offsetKey(KeySpace.delivery, this.#blocks.id, number + 1);
  }

  #addRule(erasure: Erasure): void {
    const number = this.#blocks.tail.erasure.rules + 1;
    this.#blocks.tail.counters.erasure = { ...this.#blocks.tail.erasure, rules: number };
    const rule = { ...erasure, number };
    this.rules = [...this.rules, rule];
    this.#unwritten.push(rule);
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
