// Finds the superseded messages of a stream with a limit per topic, and counts the other messages. The index is derived
// from the blocks and kept only in memory.
import type { StreamLimits } from "./destination.ts";
import { type ErasureRule, purgeTest } from "./erasure-rules.ts";
import { type StreamRecord, topicKeyOf } from "./stream-block.ts";

/** Estimated memory of a topic without its text, and of a message. */
const topicBytes = 200;
const messageBytes = 24;

/** Memory of one index, and of all indexes of a store. An index may always have its minimum. */
const memoryBytes = { least: 128 * 1024, most: 128 * 1024 * 1024, total: 256 * 1024 * 1024 } as const;

interface Topic {
  /** The topic's messages before this offset are superseded. */
  supersededTo: number;
  /** The offset and the size of each remaining message, oldest first. Null once they have not fitted into memory. */
  remaining: number[] | null;
}

/** Has the records from {@link from} to before {@link to}. */
export class CompactionIndex {
  from: number;
  to: number;
  /** The messages that are neither superseded nor purged, and their size. */
  messages = 0;
  bytes = 0;
  /** The size of the superseded messages that no rewrite has begun to erase. */
  garbageBytes = 0;
  /** True once the memory has run out. Topics that need more memory then keep all their messages. */
  isFull = false;
  readonly #topics = new Map<string, Topic>();
  readonly #limits: readonly { readonly before: number; readonly messagesPerTopicMax: number }[];
  readonly #isPurged: (record: StreamRecord) => boolean;
  #allIndexes: { bytes: number };
  #memoryBytes = 0;

  constructor(
    from: number,
    { messagesPerTopicMax = Infinity }: StreamLimits,
    rules: readonly ErasureRule[],
    allIndexes: { bytes: number },
  ) {
    this.from = from;
    this.to = from;
    this.#limits = [...rules.filter((rule) => rule.kind === "limit"), { before: Infinity, messagesPerTopicMax }];
    this.#isPurged = purgeTest(rules);
    this.#allIndexes = allIndexes;
  }

  hides(record: StreamRecord): boolean {
    return record.offset < (this.#topics.get(topicKeyOf(record))?.supersededTo ?? 0) || this.#isPurged(record);
  }

  exceeds({ messagesMax, bytesMax }: StreamLimits): boolean {
    return this.messages > (messagesMax ?? Infinity) || this.bytes > (bytesMax ?? Infinity);
  }

  /** Adds the next record. */
  push(record: StreamRecord): void {
    const { offset, bytes } = record;
    this.to = offset + 1;
    if (this.#isPurged(record)) return;
    this.messages++;
    this.bytes += bytes.length;
    let limit = Infinity;
    for (const each of this.#limits) if (offset < each.before) limit = Math.min(limit, each.messagesPerTopicMax);
    if (limit === Infinity) return;
    const key = topicKeyOf(record);
    const topic = this.#topics.get(key);
    if (topic === undefined) {
      if (this.isFull) return;
      this.#topics.set(key, { supersededTo: 0, remaining: [offset, bytes.length] });
      this.#use(topicBytes + key.length + messageBytes);
    } else if (topic.remaining !== null && topic.remaining.length >= 2 * limit) {
      topic.remaining.push(offset, bytes.length);
      topic.supersededTo = (topic.remaining.shift() as number) + 1;
      const size = topic.remaining.shift() as number;
      this.messages--;
      this.bytes -= size;
      this.garbageBytes += size;
    } else if (this.isFull) {
      topic.remaining = null;
    } else {
      topic.remaining?.push(offset, bytes.length);
      this.#use(messageBytes);
    }
  }

  /** Removes the oldest record. */
  shift(record: StreamRecord): void {
    this.from = record.offset + 1;
    if (this.hides(record)) return;
    this.messages--;
    this.bytes -= record.bytes.length;
    const key = topicKeyOf(record);
    const remaining = this.#topics.get(key)?.remaining;
    if (remaining?.[0] !== record.offset) return;
    remaining.splice(0, 2);
    this.#use(-messageBytes);
    if (remaining.length === 0 && this.#topics.delete(key)) this.#use(-topicBytes - key.length);
  }

  /** Returns the memory to the other indexes. Running reads can still use this index. */
  [Symbol.dispose](): void {
    this.#allIndexes.bytes -= this.#memoryBytes;
    this.#allIndexes = { bytes: this.#memoryBytes };
  }

  #use(bytes: number): void {
    this.#memoryBytes += bytes;
    this.#allIndexes.bytes += bytes;
    const allowed = this.#allIndexes.bytes > memoryBytes.total ? memoryBytes.least : memoryBytes.most;
    if (bytes > 0 && this.#memoryBytes > allowed) this.isFull = true;
  }
}
