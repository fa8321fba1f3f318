import { checkText } from "../../foundation/codec/mod.ts";
import {
  isEventRoute,
  isQualified,
  isReservedTopic,
  isStoredTopicName,
  isTopicName,
  localName,
  ProtocolError,
  ReasonCode,
  topicBytesMax,
  type TopicName,
} from "../../foundation/protocol/mod.ts";
import { copyBytes } from "../../foundation/base/mod.ts";
import type { Route } from "./route.ts";
import type { RouteStamps } from "./route-stamps.ts";
import type { Subscription } from "./subscription.ts";

/** Why a client's message to a topic is refused. */
export interface TopicRefusal {
  readonly reasonCode: ReasonCode;
  readonly reason: string;
  /** See `Discard.sharedReason`. */
  readonly sharedReason?: string;
}

const reserved: TopicRefusal = {
  reasonCode: ReasonCode.notAuthorized,
  reason: "topics that begin with $SYS are reserved for the server",
};
const eventRoute: TopicRefusal = {
  reasonCode: ReasonCode.notAuthorized,
  reason: "topics that begin with $akasa-events/ are reserved for client events",
};
const tenantRoot: TopicRefusal = {
  reasonCode: ReasonCode.notAuthorized,
  reason: "topics that begin with $akasa-tenant/ or $akasa-dollar/ are reserved for the server",
};
const disallowedCharacter: TopicRefusal = {
  reasonCode: ReasonCode.topicNameInvalid,
  reason: "a topic name with a control character or non-character",
};

/** Bytes that are put before the topic names of a client; see {@link TopicTable.findPrefixed}. */
export class TopicPrefix {
  readonly bytes: Buffer;
  readonly size: number;
  /** The state of the hash after the prefix. */
  readonly hash: number;

  constructor(text: string) {
    this.bytes = Buffer.from(text);
    this.size = this.bytes.length;
    this.hash = extendHash(hashSeed, this.bytes, 0, this.size);
  }
}

const noDestinations: readonly number[] = [];

const hashSeed = 0x811c9dc5 | 0;

function extendHash(seed: number, bytes: Buffer, start: number, end: number): number {
  let hash = seed;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
  return hash;
}

/** A recently used topic. Its name has been validated, and its route is cached. */
export class Topic {
  // The fields that every message reads come first.
  /** Memory that holds the UTF-8 name from `at` on; shared with other topics, so that it is likely to be cached. */
  #names: Buffer;
  #at: number;
  /** Bytes of the name. */
  readonly size: number;
  /** Levels of the name, without the levels of a tenant. */
  readonly levels: number;
  /**
   * Why clients may not publish to this topic; null if they may. The standard allows such names, so only the message is
   * rejected. A disconnected client would resend the message forever.
   */
  readonly refusal: TopicRefusal | null;
  /** Like {@link refusal}, for publishers in the topic's tenant. Other publishers may not use a qualified name. */
  readonly localRefusal: TopicRefusal | null;
  /** A prefix that the name is known to begin with, so that only the rest needs comparing. */
  prefix: TopicPrefix | null = null;
  /** True if the topic's durability level stores its messages; null if not determined yet. */
  durable: boolean | null = null;
  /** The interval that `message_expiry` sets; null if it sets none, and undefined if not determined yet. */
  expirySeconds: number | null | undefined = undefined;
  /** The age of {@link RouteStamps} when the stamp was last compared. While that stays, no comparison is needed. */
  checkedAt = -1;
  /** The only subscription in the cached route, which then need not be read; null if there are others. */
  only: Subscription | null = null;
  /** The cached route; valid while `stamp` equals the router's stamp for the topic's cells. */
  route: Route | null = null;
  readonly hash: number;
  /** Next in the same bucket. */
  next: Topic | null = null;
  readonly name: TopicName;
  stamp = -1;
  /**
   * A topic outside the table stays usable. An `evicted` topic is re-added when its route is next computed, and a
   * `transient` topic, which the table has not admitted, only if that route is expensive.
   */
  state: "listed" | "evicted" | "transient" = "transient";
  /** True if a client has an alias for the topic, and so may keep it alive until it disconnects. */
  #hasAlias = false;
  /** True once a message from any shard had the retain flag. The topic explorer then omits the topic once deleted. */
  wasRetained = false;
  /** See `RetainedCache`. */
  retainedLevel: object | null = null;
  /** Whether any hook matches the topic, cached for the hook filter version in `hookedAt`. */
  isHooked = true;
  hookedAt = -1;
  /** The streams and queues whose filters match the topic, cached for the version in `destinationsAt`. */
  destinations: readonly number[] = noDestinations;
  destinationsAt = -1;
  /** The cells of {@link RouteStamps} that its route depends on. */
  readonly cell1: number;
  readonly cell2: number;
  readonly cell3: number;
  readonly cellWhole: number;
  #bytes: Buffer | null = null;

  constructor(name: TopicName, location: NameLocation, hash: number, stamps: RouteStamps) {
    this.#names = location.names;
    this.#at = location.at;
    this.size = location.size;
    this.name = name;
    const local = localName(name);
    this.levels = levelsOf(local);
    this.hash = hash;
    this.cell1 = stamps.prefixCell(name, 1);
    this.cell2 = stamps.prefixCell(name, 2);
    this.cell3 = stamps.prefixCell(name, 3);
    this.cellWhole = stamps.wholeCell(name);
    this.refusal = refusalOf(name);
    this.localRefusal = local === name ? this.refusal : refusalOf(local);
  }

  /** True for `$SYS/...`, which only the server publishes to. */
  get isReserved(): boolean {
    return this.localRefusal === reserved;
  }

  /** The UTF-8 name; a view that is created on first use. */
  get bytes(): Buffer {
    return (this.#bytes ??= this.#names.subarray(this.#at, this.#at + this.size));
  }

  /** True if `bytes[start..end)` is its name. */
  isNamed(bytes: Buffer, start: number, end: number): boolean {
    const { size } = this;
    if (size !== end - start) return false;
    const names = this.#names;
    const at = this.#at;
    for (let index = 0; index < size; index++) if (names[at + index] !== bytes[start + index]) return false;
    return true;
  }

  /** True if `bytes[start..end)` is its name without the first `prefixBytes` bytes, which are not compared. */
  isNamedAfter(prefixBytes: number, bytes: Buffer, start: number, end: number): boolean {
    const size = end - start;
    if (this.size !== prefixBytes + size) return false;
    const names = this.#names;
    const at = this.#at + prefixBytes;
    for (let index = 0; index < size; index++) if (names[at + index] !== bytes[start + index]) return false;
    return true;
  }

  /** Call when a client sets an alias for the topic. */
  aliased(): void {
    if (this.#hasAlias) return;
    this.#hasAlias = true;
    if (this.state !== "listed") this.leave();
  }

  /** Called on eviction. Releases the memory that the table's limits account for. */
  leave(): void {
    this.state = "evicted";
    this.next = null;
    this.route = null;
    this.only = null;
    if (!this.#hasAlias) return;
    // Copy the name so that it does not pin a shared buffer. This is only worth the cost for aliased topics.
    const names = Buffer.allocUnsafeSlow(this.size);
    this.#names.copy(names, 0, this.#at, this.#at + this.size);
    this.moveName({ names, at: 0, size: this.size });
  }

  /** Points the topic at a new copy of its name. */
  moveName({ names, at }: NameLocation): void {
    this.#names = names;
    this.#at = at;
    this.#bytes = null;
  }
}

function refusalOf(name: TopicName): TopicRefusal | null {
  if (isQualified(name)) return tenantRoot;
  if (!isTopicName(name)) return isEventRoute(name) ? eventRoute : disallowedCharacter;
  return isReservedTopic(name) ? reserved : null;
}

/** Where a name is stored. */
interface NameLocation {
  readonly names: Buffer;
  readonly at: number;
  readonly size: number;
}

/** Bytes of memory allocated for names at a time. */
const namesBytes = 16 * 1024;

/** Copies names into shared buffers. */
class NameStorage {
  #names = Buffer.alloc(0);
  #namesUsed = 0;

  add(bytes: Buffer, start: number, end: number): NameLocation {
    const size = end - start;
    // A long name gets its own buffer, because it would waste much of a shared one.
    if (size > namesBytes / 8) return { names: Buffer.from(bytes.subarray(start, end)), at: 0, size };
    if (this.#namesUsed + size > this.#names.length) {
      this.#names = Buffer.allocUnsafeSlow(namesBytes);
      this.#namesUsed = 0;
    }
    const at = this.#namesUsed;
    copyBytes(this.#names, at, bytes, start, end);
    this.#namesUsed = at + size;
    return { names: this.#names, at, size };
  }
}

/** Bytes of names and routes that the table may hold per entry, on average. */
const bytesPerEntry = 256;

/** New topics that the table admits per tick, after a burst of its own size. */
const admittedPerTick = 256;

/** A route that took more filter levels to compute is always cached. */
const cheapEffortMax = 32;

/** Topics that {@link TopicTable.page} scans per call: about 1 ms of work. */
const scannedMax = 8192;

/** A page of recently used topics. */
export interface TopicPage {
  readonly names: readonly TopicName[];
  /** The first bucket of the next page; null on the last page. */
  readonly next: number | null;
}

/** Topics per bucket. With more, a client that chooses names with equal hashes could slow down lookups. */
const bucketMax = 8;

/**
 * Finds topics by the bytes of their names, so that the name in a PUBLISH needs neither a string nor validation.
 *
 * The size is limited by number and bytes, including those of the routes. New topics go into the young half. When it is
 * full, it becomes the old half, and the previous old half is discarded. A topic found in the old half moves to the
 * young one. So a client that publishes to a million topics evicts only topics that are not in use.
 *
 * New topics are admitted at a limited rate. With more active topics than entries, most would be evicted before their
 * next use, but only after the garbage collector has copied them twice. A topic that is not admitted dies young.
 */
export class TopicTable {
  readonly #half: number;
  readonly #stamps: RouteStamps;
  readonly #mask: number;
  #young: (Topic | null)[];
  #old: (Topic | null)[];
  #youngCount = 0;
  #oldCount = 0;
  #youngBytes = 0;
  readonly #names = new NameStorage();
  /** Apart from the other names, so that a few listed topics do not keep many buffers alive. */
  readonly #transientNames = new NameStorage();
  /** New topics that may still be admitted. There is no limit without {@link onTick}. */
  #admissions = Infinity;
  /** Holds a name while it is looked up. Allocated on first use. */
  #nameBytes: Buffer | null = null;

  /** @param entriesMax topics kept at most, rounded up to a power of two */
  constructor(entriesMax: number, stamps: RouteStamps) {
    const half = 1 << Math.max(4, Math.ceil(Math.log2(entriesMax)) - 1);
    this.#half = half;
    this.#stamps = stamps;
    this.#mask = half - 1;
    this.#young = new Array<Topic | null>(half).fill(null);
    this.#old = new Array<Topic | null>(half).fill(null);
  }

  /** Called several times a second. */
  onTick(): void {
    this.#admissions = Math.min(this.#admissions, 2 * this.#half) + admittedPerTick;
  }

  /** Topics held. */
  get size(): number {
    return this.#youngCount + this.#oldCount;
  }

  /**
   * The topic whose name is `bytes[start..end)`; `likely` is tried first.
   * @throws ProtocolError 0x81 if it is no valid string, 0x90 if the standard does not allow it as a topic name
   */
  find(bytes: Buffer, start: number, end: number, likely: Topic | null = null): Topic {
    if (likely !== null && likely.isNamed(bytes, start, end)) return likely;
    let hash = extendHash(hashSeed, bytes, start, end);
    hash ^= hash >>> 15;
    for (let topic = this.#young[hash & this.#mask] ?? null; topic !== null; topic = topic.next) {
      if (topic.hash === hash && topic.isNamed(bytes, start, end)) return topic;
    }
    return this.#takeOld(bytes, start, end, hash) ?? this.#make(bytes, start, end, hash);
  }

  /** Like {@link find}, for the name that consists of `prefix` and `bytes[start..end)`: at most 65,535 bytes. */
  findPrefixed(prefix: TopicPrefix, bytes: Buffer, start: number, end: number): Topic {
    let hash = extendHash(prefix.hash, bytes, start, end);
    hash ^= hash >>> 15;
    for (let topic = this.#young[hash & this.#mask] ?? null; topic !== null; topic = topic.next) {
      if (topic.hash === hash && topic.prefix === prefix && topic.isNamedAfter(prefix.size, bytes, start, end))
        return topic;
    }
    const joined = this.#scratch();
    const size = copyBytes(joined, copyBytes(joined, 0, prefix.bytes, 0, prefix.size), bytes, start, end);
    const topic = this.find(joined, 0, size);
    topic.prefix = prefix;
    return topic;
  }

  /** Returns the topic for an already validated name. */
  findName(name: TopicName): Topic {
    // UTF-8 needs at most three bytes per UTF-16 code unit.
    const bytes = name.length * 3 <= topicBytesMax ? this.#scratch() : Buffer.allocUnsafe(name.length * 3);
    return this.find(bytes, 0, bytes.write(name));
  }

  /**
   * Returns matching topics, starting at bucket `start` (0 for the first page). Buckets are not split, so a page may
   * slightly exceed `limit`. A topic that is used between calls may appear twice.
   */
  page(start: number, limit: number, matches: (name: TopicName, topic: Topic) => boolean): TopicPage {
    const names: TopicName[] = [];
    for (let slot = start, scanned = 0; slot < this.#half; slot++) {
      for (const half of [this.#young, this.#old]) {
        for (let topic = half[slot] ?? null; topic !== null; topic = topic.next, scanned++) {
          if (matches(topic.name, topic)) names.push(topic.name);
        }
      }
      if ((names.length >= limit || scanned >= scannedMax) && slot + 1 < this.#half) return { names, next: slot + 1 };
    }
    return { names, next: null };
  }

  /** Evicts the matching topics. */
  evict(matches: (name: TopicName) => boolean): void {
    for (const half of [this.#young, this.#old]) {
      for (let slot = 0; slot < this.#half; slot++) {
        let previous: Topic | null = null;
        for (let topic = half[slot] ?? null; topic !== null;) {
          const { next }: Topic = topic;
          if (matches(topic.name)) {
            if (previous === null) half[slot] = next;
            else previous.next = next;
            if (half === this.#young) this.#youngCount--;
            else this.#oldCount--;
            topic.leave();
          } else previous = topic;
          topic = next;
        }
      }
    }
  }

  /** Accounts for a topic's new route, which took `effort` filter levels to compute. See {@link Topic.state}. */
  hold(topic: Topic, bytes: number, effort: number): void {
    if (topic.state === "transient") {
      if (bytes <= bytesPerEntry && effort <= cheapEffortMax) return;
      topic.moveName(this.#names.add(topic.bytes, 0, topic.size));
    }
    if (topic.state !== "listed") this.#add(topic);
    this.#youngBytes += bytes;
  }

  #scratch(): Buffer {
    return (this.#nameBytes ??= Buffer.allocUnsafeSlow(topicBytesMax));
  }

  #takeOld(bytes: Buffer, start: number, end: number, hash: number): Topic | null {
    const slot = hash & this.#mask;
    let previous: Topic | null = null;
    for (let topic = this.#old[slot] ?? null; topic !== null; topic = topic.next) {
      if (topic.hash === hash && topic.isNamed(bytes, start, end)) {
        if (previous === null) this.#old[slot] = topic.next;
        else previous.next = topic.next;
        this.#oldCount--;
        // Names of one generation share buffers. Move the name so that the old generation's buffers can be freed.
        topic.moveName(this.#names.add(bytes, start, end));
        return this.#add(topic);
      }
      previous = topic;
    }
    return null;
  }

  #make(bytes: Buffer, start: number, end: number, hash: number): Topic {
    checkText(bytes, start, end);
    const name = bytes.toString("utf8", start, end);
    if (!isStoredTopicName(name)) {
      throw new ProtocolError(ReasonCode.topicNameInvalid, "MQTT-4.7.1-1", "a topic name is empty or has a wildcard");
    }
    const names = this.#admissions === 0 ? this.#transientNames : this.#names;
    const topic = new Topic(name, names.add(bytes, start, end), hash, this.#stamps);
    if (this.#admissions === 0) return topic;
    this.#admissions--;
    return this.#add(topic);
  }

  #add(topic: Topic): Topic {
    if (this.#youngCount >= this.#half || this.#youngBytes >= this.#half * bytesPerEntry) {
      for (const first of this.#old) if (first !== null) evictChain(first);
      this.#old = this.#young;
      this.#oldCount = this.#youngCount;
      this.#young = new Array<Topic | null>(this.#half).fill(null);
      this.#youngCount = 0;
      this.#youngBytes = 0;
    }
    const slot = topic.hash & this.#mask;
    topic.state = "listed";
    topic.next = this.#young[slot] ?? null;
    this.#young[slot] = topic;
    this.#youngCount++;
    this.#youngBytes += topic.size + (topic.route?.bytes ?? 0);
    this.#cutBucket(topic);
    return topic;
  }

  #cutBucket(first: Topic): void {
    let last = first;
    for (let length = 1; length < bucketMax; length++) {
      if (last.next === null) return;
      last = last.next;
    }
    for (let topic = last.next; topic !== null; topic = topic.next) this.#youngCount--;
    if (last.next !== null) evictChain(last.next);
    last.next = null;
  }
}

/** Evicts a topic and its successors in the bucket. */
function evictChain(first: Topic): void {
  let topic: Topic | null = first;
  while (topic !== null) {
    const { next }: Topic = topic;
    topic.leave();
    topic = next;
  }
}

function levelsOf(name: TopicName): number {
  let levels = 1;
  for (let at = 0; at < name.length; at++) if (name.charCodeAt(at) === 0x2f) levels++;
  return levels;
}
