import type { TopicName } from "../../../foundation/protocol/mod.ts";
import { type Database, entriesOf, pagesOf } from "../engine/database.ts";
import { messageLayout } from "../events/event-type.ts";
import { KeySpace } from "../events/store-keys.ts";
import type { QueueDefinition } from "./destination.ts";
import { QueueIndex } from "./queue-index.ts";
import { contentOf, hasOffset, offsetOf, rangeOf } from "./stream-values.ts";

/** Memory of one queue's index. Later messages are indexed when earlier messages have left. */
const indexBytesMax = 64 * 1024 * 1024;

/** Memory of all indexes. An index takes it in portions, and always has its first portion. */
const totalBytesMax = 128 * 1024 * 1024;
const portionBytes = 128 * 1024;

const messagesPerStep = 1000;

/** Where the messages of a queue are read. */
export interface QueueSource {
  readonly database: Database;
  /** Returns the memory of the indexes of all queues. */
  indexBytes(): number;
  /** Calls a function while no commit is in progress. */
  between(run: () => Promise<void>): Promise<void>;
}

/** Returns the topic of a stored message; null if the message is corrupt. */
export function topicIn(message: Buffer | null): TopicName | null {
  if (message === null) return null;
  const end = messageLayout.topic + message.readUInt16BE(messageLayout.topicLength);
  return message.toString("utf8", messageLayout.topic, end) as TopicName;
}

/** Builds the index of a queue while commits continue, and keeps it within its memory limit. */
export class QueueIndexer {
  readonly index: QueueIndex;
  readonly #id: number;
  readonly #claimed: ReadonlySet<number>;
  readonly #source: QueueSource;
  #allowedBytes = portionBytes;
  #filling: Promise<void> | null = null;
  /** The changes beyond the end of the index since the running read began. Null stands for a removal. */
  #overlapping: Map<number, TopicName | null> | null = null;

  /** @param claimed the offsets that have a holder, kept current by the caller */
  constructor(id: number, orderBy: QueueDefinition["orderBy"], claimed: ReadonlySet<number>, source: QueueSource) {
    this.#source = source;
    this.index = new QueueIndex(orderBy);
    this.#id = id;
    this.#claimed = claimed;
  }

  /** @param next the queue's next offset */
  add(offset: number, topic: TopicName | null, next: number): void {
    const { index } = this;
    if (offset >= index.end) this.#overlapping?.set(offset, topic);
    else if (topic !== null) index.add(offset, topic);
    if (index.end === Infinity && !this.#hasRoom()) index.end = next;
  }

  /** See {@link QueueIndex.remove}. */
  remove(offset: number): number | undefined {
    if (offset >= this.index.end) this.#overlapping?.set(offset, null);
    this.#allowedBytes = Math.min(this.#allowedBytes, this.index.bytes + portionBytes);
    return this.index.remove(offset);
  }

  /** Indexes the stored messages that fit. */
  async fill(): Promise<void> {
    while (this.index.end < Infinity && this.#hasRoom()) {
      await (this.#filling ??= this.#source
        .between(() => this.#step())
        .finally(() => {
          this.#filling = null;
          this.#overlapping = null;
        }));
    }
  }

  #hasRoom(): boolean {
    const { bytes } = this.index;
    if (bytes <= this.#allowedBytes) return true;
    if (bytes > indexBytesMax || this.#source.indexBytes() > totalBytesMax) return false;
    this.#allowedBytes = bytes + portionBytes;
    return true;
  }

  async #step(): Promise<void> {
    const { index } = this;
    const overlapping = (this.#overlapping = new Map<number, TopicName | null>());
    const found = new Map<number, TopicName | null>();
    let end = Infinity;
    const range = { ...rangeOf(KeySpace.queueMessage, this.#id, index.end), limit: messagesPerStep };
    for await (const page of pagesOf(this.#source.database, range)) {
      for (const [key, stored] of entriesOf(page).filter(hasOffset)) {
        found.set(offsetOf(key), topicIn(contentOf(key, stored)));
        if (found.size >= messagesPerStep) end = offsetOf(key) + 1;
      }
      if (end < Infinity) break;
    }
    const merged = [...new Map([...found, ...overlapping])].toSorted(([one], [other]) => one - other);
    for (const [offset, topic] of merged) {
      if (topic === null || offset >= end) continue;
      index.add(offset, topic);
      if (this.#claimed.has(offset)) index.claim(offset);
      if (!this.#hasRoom()) end = offset + 1;
    }
    index.end = end;
  }
}
