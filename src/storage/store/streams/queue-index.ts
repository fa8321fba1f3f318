// The messages of a queue by topic and by ordering key. The index is derived from the stored messages and serves only
// reads, so replicas need not agree on it.
import { assert } from "../../../foundation/base/mod.ts";
import { localName, type TopicFilter, type TopicName } from "../../../foundation/protocol/mod.ts";
import type { QueueDefinition } from "./destination.ts";

/** Estimated memory of a message, and of a topic level or key without its text. */
const messageBytes = 64;
const nodeBytes = 300;

/** Reading the queue in order is cheaper than a search that visits more levels or keys. */
const visitsMax = 1000;

/** A set of offsets in ascending order, which is fastest at its two ends. */
class Offsets {
  #items: number[] = [];
  #start = 0;

  get first(): number | undefined {
    return this.#items[this.#start];
  }

  get size(): number {
    return this.#items.length - this.#start;
  }

  add(offset: number): void {
    // A literal has no spare capacity, and many topics have a single message.
    if (this.#items.length === 0) this.#items = [offset];
    else this.#items.splice(this.#indexOf(offset), 0, offset);
  }

  delete(offset: number): void {
    const at = this.#indexOf(offset);
    assert(this.#items[at] === offset, "an indexed message is listed under its topic and its key");
    this.#items.copyWithin(this.#start + 1, this.#start, at);
    if (++this.#start * 2 < this.#items.length) return;
    this.#items = this.#items.slice(this.#start);
    this.#start = 0;
  }

  range(from: number, to: number, limit: number): number[] {
    const start = this.#indexOf(from);
    return this.#items.slice(start, Math.min(start + limit, this.#indexOf(to)));
  }

  #indexOf(offset: number): number {
    let [low, high] = [this.#start, this.#items.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#items[middle] as number) < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

interface Key {
  readonly name: string;
  readonly offsets: Offsets;
  /** The messages that have a holder. There can be several after a race, or if the order was set later. */
  claimed: readonly number[];
}

interface Level {
  readonly name: string;
  readonly parent: Level | null;
  children: Map<string, Level> | null;
  topic: Topic | null;
}

interface Topic {
  readonly name: TopicName;
  readonly level: Level;
  readonly offsets: Offsets;
  /** Null if the queue has no order. */
  readonly key: Key | null;
}

/** Has all messages of a queue before the offset {@link end}. */
export class QueueIndex {
  /** Infinity while the index has all messages. */
  end = 0;
  readonly #orderBy: QueueDefinition["orderBy"];
  /** The indexes of the levels that form a key; null for the whole topic. */
  readonly #keyLevels: readonly number[] | null;
  readonly #root: Level = { name: "", parent: null, children: null, topic: null };
  readonly #topics = new Map<number, Topic>();
  readonly #keys = new Map<string, Key>();
  #bytes = 0;

  constructor(orderBy: QueueDefinition["orderBy"]) {
    this.#orderBy = orderBy;
    this.#keyLevels = orderBy?.match(/\d+/g)?.map(Number) ?? null;
  }

  /** Estimated memory. */
  get bytes(): number {
    return this.#bytes;
  }

  topicOf(offset: number): TopicName | null {
    return this.#topics.get(offset)?.name ?? null;
  }

  add(offset: number, name: TopicName): void {
    let level = this.#root;
    for (const part of name.split("/")) {
      let child = level.children?.get(part);
      if (child === undefined) {
        child = { name: part, parent: level, children: null, topic: null };
        (level.children ??= new Map()).set(part, child);
        this.#bytes += nodeBytes;
      }
      level = child;
    }
    if (level.topic === null) this.#bytes += 2 * name.length;
    const topic = (level.topic ??= { name, level, offsets: new Offsets(), key: this.#keyOf(name) });
    topic.offsets.add(offset);
    topic.key?.offsets.add(offset);
    this.#topics.set(offset, topic);
    this.#bytes += messageBytes;
  }

  /** Returns the oldest remaining message of the same key, if there is one. */
  remove(offset: number): number | undefined {
    const topic = this.#topics.get(offset);
    if (topic === undefined) return undefined;
    const { key, offsets } = topic;
    this.release(offset);
    this.#topics.delete(offset);
    this.#bytes -= messageBytes;
    offsets.delete(offset);
    key?.offsets.delete(offset);
    if (offsets.first === undefined) this.#prune(topic);
    if (key !== null && key.offsets.first === undefined && this.#keys.delete(key.name)) this.#bytes -= nodeBytes;
    return key?.offsets.first;
  }

  claim(offset: number): void {
    const key = this.#topics.get(offset)?.key ?? null;
    if (key !== null && !key.claimed.includes(offset)) key.claimed = [...key.claimed, offset];
  }

  release(offset: number): void {
    const key = this.#topics.get(offset)?.key ?? null;
    if (key !== null) key.claimed = key.claimed.filter((other) => other !== offset);
  }

  /** Returns the oldest message with the same key; without an order, the message itself. */
  firstOfKey(offset: number): number {
    return this.#topics.get(offset)?.key?.offsets.first ?? offset;
  }

  /** Returns the number of other messages with the same key. */
  othersOfKey(offset: number): number {
    return (this.#topics.get(offset)?.key?.offsets.size ?? 1) - 1;
  }

  /** Returns true if a message must wait for another message of its key. */
  isBlocked(offset: number, isHeld: (offset: number) => boolean): boolean {
    const key = this.#topics.get(offset)?.key ?? null;
    if (key === null) return this.#orderBy !== undefined;
    return key.offsets.first !== offset || key.claimed.some((other) => other !== offset && isHeld(other));
  }

  /**
   * Returns the lowest offsets from `from` on that match a filter, without those that cannot be the oldest of their
   * key. Returns null if too many topics or keys match.
   */
  find(filter: TopicFilter | null, from: number, limit: number): number[] | null {
    if (filter === null && (this.#orderBy === undefined || this.#keys.size > visitsMax)) return null;
    const sets = filter === null ? this.#keys.values() : this.#matching(filter);
    if (sets === null) return null;
    let found: number[] = [];
    let to = Infinity;
    const lowest = (): number[] => found.toSorted((one, other) => one - other).slice(0, limit);
    for (const { offsets } of sets) {
      const { first = -1 } = offsets;
      if (this.#orderBy === undefined) found.push(...offsets.range(from, to, limit));
      else if (first >= from && first < to) found.push(first);
      if (found.length < 2 * limit) continue;
      found = lowest();
      to = found.at(-1) ?? to;
    }
    return lowest();
  }

  #matching(filter: TopicFilter): Topic[] | null {
    const parts = filter.split("/");
    const topics: Topic[] = [];
    const visits: (readonly [Level, number])[] = [[this.#root, 0]];
    for (const [{ topic, children }, depth] of visits) {
      const part = parts[depth];
      if (topic !== null && (part === undefined || part === "#")) topics.push(topic);
      if (part === undefined || children === null) continue;
      if (part === "+" || part === "#") {
        if (visits.length + children.size > visitsMax) return null;
        for (const child of children.values()) visits.push([child, part === "#" ? depth : depth + 1]);
      } else {
        const child = children.get(part);
        if (child !== undefined) visits.push([child, depth + 1]);
      }
    }
    return topics;
  }

  #keyOf(topic: TopicName): Key | null {
    if (this.#orderBy === undefined) return null;
    const levels = localName(topic).split("/");
    const name = this.#keyLevels?.map((index) => levels[index] ?? "").join("/") ?? topic;
    if (!this.#keys.has(name)) this.#bytes += nodeBytes;
    const key = this.#keys.get(name) ?? { name, offsets: new Offsets(), claimed: [] };
    this.#keys.set(name, key);
    return key;
  }

  #prune(topic: Topic): void {
    let { level } = topic;
    level.topic = null;
    this.#bytes -= 2 * topic.name.length;
    for (; level.parent !== null && level.topic === null && (level.children?.size ?? 0) === 0; level = level.parent) {
      level.parent.children?.delete(level.name);
      this.#bytes -= nodeBytes;
    }
  }
}
