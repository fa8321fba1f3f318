import {
  addChild,
  heapCost,
  isLeaf,
  MemoryLedger,
  MemoryUse,
  ownText,
  removeChild,
} from "../../foundation/base/mod.ts";
import {
  isReservedTopic,
  isStateTopic,
  recordNameOf,
  localName,
  tenantOf,
  type TopicFilter,
  type TopicName,
} from "../../foundation/protocol/mod.ts";
import {
  type HeldMessage,
  expires,
  isExpired,
  isPackable,
  isQos2,
  pack,
  slabBytes,
  storedBytesOf,
  unpacked,
} from "./held-message.ts";
import { MessageSlab } from "./message-slab.ts";
import { messageMemoryBytes, type Publication } from "./publication.ts";
import {
  childOf,
  type Level,
  LevelCursor,
  makeLevel,
  makeTable,
  OrderedWalk,
  Qos2Cursor,
  type RetainedCursor,
} from "./retained-tree.ts";
import { UndeliveredChanges } from "./undelivered-changes.ts";

/** Why a retained message was refused. */
export type RetainedRefusal = "too_many_messages" | "too_many_bytes";

/** The retained messages of one tenant, without the statistics that the broker publishes under `$SYS`. */
export interface RetainedUsage {
  messages: number;
  /** The sum of `Publication.storedBytes`. */
  bytes: number;
}

/** Why the clients of a tenant are refused. It is the payload of the tenant's state topic; see `stateTopicOf`. */
export type TenantLock = "suspended" | "deleting";

/** Remembers where one topic is in one store, so that its next message needs no lookup. Only the store reads it. */
export interface RetainedCache {
  retainedLevel: object | null;
}

/** A topic of the topic table. */
export interface RetainedTopic extends RetainedCache {
  readonly name: TopicName;
}

/** A page of retained messages. */
export interface RetainedPage {
  readonly messages: readonly Publication[];
  /** Where the next page begins; null: this is the last one. */
  readonly next: string | null;
}

/** Limits of a {@link RetainedStore}. */
export interface RetainedLimits {
  readonly messagesMax: number;
  readonly bytesMax: number;
}

/** Memory that a topic level takes. Topics that begin with the same levels share them. */
export const levelBytes = 100;

/** A smaller store has no packed messages: it would save under 3 MB, and its messages are replayed often. */
export const packedFromCount = 4096;

/** Headroom above the restored size, as a fraction, so that messages can be replaced with longer ones. */
const restoredGrowth = 1 / 8;

/** Levels that {@link RetainedStore.page} visits at most: about 2 ms of work. */
const pageStepsMax = 8192;

/** Topics that one step of {@link RetainedStore.sweep} visits. */
const sweptPerStep = 1024;

/** The retained messages (MQTT 5.0 section 3.3.1.3), at most one per topic, as a tree of topic levels in memory. */
export class RetainedStore {
  /** Usage by tenant. Tenants without retained messages are absent. */
  readonly tenants: Map<string, RetainedUsage> = new Map();
  /** The number of messages that the broker has published under `$SYS`. */
  systemCount = 0;
  /** The tenants that are not active. Every change replaces the map. */
  lockedTenants: ReadonlyMap<string, TenantLock> = new Map();
  /** The texts of the broker's own records, by name; see `recordTopicOf`. */
  readonly records: Map<string, string> = new Map();
  /** Always empty with one shard. */
  readonly undelivered: UndeliveredChanges = new UndeliveredChanges({
    current: (topic) => this.#cachedLevel(topic),
    hold: (change) => this.hold(change),
    renumber: (topic) => {
      const level = this.#cachedLevel(topic);
      if (level !== null) level.number = this.#lastNumber + 1;
      return ++this.#lastNumber;
    },
  });
  /** The heap that the messages really take. */
  heapBytes = 0;
  readonly #memory: MemoryLedger;
  readonly #root = makeLevel("");
  readonly #limits: RetainedLimits;
  readonly #onExpired: (message: Publication) => void;
  readonly #keepsIdentity: (message: Publication) => boolean;
  readonly #scratch = Buffer.alloc(slabBytes);
  readonly #slab = new MessageSlab(slabBytes);
  #count = 0;
  #lastNumber = 0;
  #bytes = 0;
  /** Lower bound of the byte limit, set by the restore. */
  #restoredBytesMax = 0;
  /** Number of messages with an expiry interval. */
  #expiring = 0;
  #qos2Count = 0;

  /**
   * @param onExpired called for each expired message that a sweep has removed
   * @param options if `keepsIdentity` returns true, reads after `set` return the object `message.keep()`
   */
  constructor(
    limits: RetainedLimits,
    onExpired: (message: Publication) => void = () => {},
    options: { readonly keepsIdentity: (message: Publication) => boolean; readonly memory?: MemoryLedger } = {
      keepsIdentity: () => true,
    },
  ) {
    this.#keepsIdentity = options.keepsIdentity;
    this.#memory = options.memory ?? new MemoryLedger();
    this.#limits = limits;
    this.#onExpired = onExpired;
  }

  /** Messages held. */
  get count(): number {
    return this.#count - this.lockedTenants.size - this.records.size;
  }

  /** Memory used by the messages, including {@link levelBytes} for each topic level. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Replaces the topic's message with a lasting copy. Returns null, or the reason for a rejection, in which case the
   * old message stays.
   */
  set(message: Publication, cache: RetainedCache = { retainedLevel: null }): RetainedRefusal | null {
    const { name } = message.topic;
    // Checked before the copy: a flood of refused messages would otherwise fill the memory with garbage.
    const refusal = this.#refusalOf(message);
    // The tenant that has filled the store is the one that an operator needs to suspend.
    if (refusal !== null && !isStateTopic(name)) return refusal;
    const cached = cache.retainedLevel as Level | null;
    // A level is in the tree for as long as it has a message.
    const level = cached !== null && cached.message !== null ? cached : this.#openLevel(name);
    cache.retainedLevel = level;
    this.#put(name, this.#keepsIdentity(message) ? message.keep() : this.#smallest(message), level);
    return null;
  }

  #smallest(message: Publication): HeldMessage {
    if (this.#count >= packedFromCount) return isPackable(message) ? pack(message, this.#scratch) : message.keep();
    // Most states are replaced before a replay, which unpacks this copy and keeps both forms.
    return message.keptBytes <= messageMemoryBytes ? message.pack() : message.keep();
  }

  #refusalOf(message: Publication): RetainedRefusal | null {
    const bytesMax = Math.max(this.#limits.bytesMax, this.#restoredBytesMax);
    const bytes = this.#bytes + memoryBytes(message);
    const isFull = this.count >= this.#limits.messagesMax;
    const hasMemory = this.#memory.hasRoom(MemoryUse.state, 0, message.keptBytes);
    // Far from the limits, even a new topic with a level for each character fits.
    if (!isFull && hasMemory && bytes + (message.topic.name.length + 1) * levelBytes <= bytesMax) return null;
    const parts = message.topic.name.split("/");
    const path = this.#pathOf(parts);
    const missing = parts.length + 1 - path.length;
    const old = path[parts.length]?.message ?? null;
    if (old === null && isFull) return "too_many_messages";
    // Devices can still update their states when the budget has no room for new topics.
    const growth = message.keptBytes - storedBytesOf(old);
    const mayUpdate = old !== null && (growth <= 0 || this.#memory.hasRoom(MemoryUse.queue, 0, growth));
    if (!hasMemory && !mayUpdate) return "too_many_bytes";
    return bytes - memoryBytes(old) + missing * levelBytes > bytesMax ? "too_many_bytes" : null;
  }

  /**
   * Adds a message accepted in an earlier run, raising the byte limit if necessary: the counted size depends on the
   * version, and the default limit depends on the machine's memory.
   */
  restore(message: Publication): RetainedRefusal | null {
    const { name } = message.topic;
    const isLimited = !isStateTopic(name);
    if (isLimited && this.count >= this.#limits.messagesMax && this.#find(name) === null) return "too_many_messages";
    this.#put(name, isLimited ? this.#smallest(message) : message.keep());
    if (isLimited) this.#restoredBytesMax = Math.max(this.#restoredBytesMax, this.#bytes * (1 + restoredGrowth));
    return null;
  }

  /** Replaces the topic's message regardless of limits, because another shard accepted it and all shards must agree. */
  adopt(message: Publication, isLive = true): void {
    this.#put(message.topic.name, message, this.#openLevel(message.topic.name), isLive);
  }

  /** Returns a lasting copy of a change in its smallest form; null for a deletion. */
  hold(change: Publication): HeldMessage | null {
    return change.isEmpty ? null : this.#smallest(change);
  }

  /** Like {@link get}, without the cost of unpacking. */
  held(topic: RetainedTopic): HeldMessage | null {
    return this.#cachedLevel(topic)?.message ?? null;
  }

  /** @param now monotonic milliseconds */
  isExpired(message: HeldMessage, now: number): boolean {
    return isExpired(message, now, this.#scratch);
  }

  /**
   * Like {@link adopt}, for the result of {@link hold} or {@link held}.
   * @param arrival `replayed` if subscribers do not receive the change now
   */
  adoptHeld(topic: RetainedTopic, message: HeldMessage | null, arrival: "live" | "replayed"): void {
    if (message === null) this.delete(topic.name);
    else this.#put(topic.name, message, this.#cachedLevel(topic) ?? this.#openLevel(topic.name), arrival === "live");
  }

  #cachedLevel(topic: RetainedTopic): Level | null {
    const cached = topic.retainedLevel as Level | null;
    return cached !== null && cached.message !== null ? cached : (topic.retainedLevel = this.#levelOf(topic.name));
  }

  #put(topic: TopicName, message: HeldMessage, level = this.#openLevel(topic), isLive = true): void {
    const old = level.message;
    level.message = message;
    level.number = isLive ? ++this.#lastNumber : 0;
    this.#countChange(topic, old, message);
  }

  #countChange(topic: TopicName, old: HeldMessage | null, message: HeldMessage | null): void {
    this.#expiring += expires(message) - expires(old);
    this.#qos2Count += Number(isQos2(message)) - Number(isQos2(old));
    this.#count += Number(message !== null) - Number(old !== null);
    const buffers = bufferBytesOf(message) - bufferBytesOf(old);
    this.#charge(
      memoryBytes(message) - memoryBytes(old),
      heapBytesOf(message, topic) - heapBytesOf(old, topic),
      buffers,
    );
    this.#countForTenant(topic, old, message);
  }

  #charge(bytes: number, heapBytes = bytes, bufferBytes = 0): void {
    this.#bytes += bytes;
    this.heapBytes += heapBytes;
    if (heapBytes !== 0 || bufferBytes !== 0) this.#memory.charge(heapBytes, heapBytes + bufferBytes);
  }

  /** Returns the topic's level, after adding the missing levels. */
  #openLevel(topic: TopicName): Level {
    let level = this.#root;
    for (const part of topic.split("/")) {
      let child = childOf(level, part);
      if (child === null) {
        child = makeLevel(ownText(part, topic));
        addChild(level, child, makeTable);
        this.#charge(levelBytes);
      }
      level = child;
    }
    return level;
  }

  #countForTenant(topic: TopicName, removed: HeldMessage | null, added: HeldMessage | null): void {
    // The topics of tenants begin with `$` too.
    if (!topic.startsWith("$")) return;
    if (isReservedTopic(localName(topic))) {
      this.systemCount += Number(added !== null) - Number(removed !== null);
      return;
    }
    const record = recordNameOf(topic);
    if (record !== null && added === null) this.records.delete(record);
    if (record !== null && added !== null) this.records.set(record, unpacked(added, this.#slab).payload.toString());
    const tenant = tenantOf(topic);
    if (tenant === undefined) return;
    if (isStateTopic(topic)) {
      const locked = new Map(this.lockedTenants);
      if (added === null) locked.delete(tenant);
      else locked.set(tenant, unpacked(added, this.#slab).payload.toString() === "deleting" ? "deleting" : "suspended");
      this.lockedTenants = locked;
      return;
    }
    const usage = this.tenants.get(tenant) ?? { messages: 0, bytes: 0 };
    usage.messages += Number(added !== null) - Number(removed !== null);
    usage.bytes += storedBytesOf(added) - storedBytesOf(removed);
    if (usage.messages === 0) this.tenants.delete(tenant);
    else this.tenants.set(tenant, usage);
  }

  /** Returns the root and the topic's existing levels. */
  #pathOf(parts: readonly string[]): Level[] {
    const path = [this.#root];
    let level: Level | null = this.#root;
    for (const part of parts) {
      level = childOf(level, part);
      if (level === null) break;
      path.push(level);
    }
    return path;
  }

  /** The topic's message. */
  get(topic: TopicName): Publication | null {
    const message = this.#find(topic);
    return message === null ? null : unpacked(message, this.#slab);
  }

  #find(topic: TopicName): HeldMessage | null {
    return this.#levelOf(topic)?.message ?? null;
  }

  #levelOf(topic: TopicName): Level | null {
    let level: Level | null = this.#root;
    for (const part of topic.split("/")) {
      level = childOf(level, part);
      if (level === null) return null;
    }
    return level;
  }

  /** Removes the topic's message; true if there was one. */
  delete(topic: TopicName): boolean {
    const parts = topic.split("/");
    const path = this.#pathOf(parts);
    const leaf = path.at(-1) as Level;
    if (path.length <= parts.length || leaf.message === null) return false;
    this.#countChange(topic, leaf.message, null);
    leaf.message = null;
    // Remove levels that are no longer used, or a million topics used once would take memory forever.
    for (let depth = parts.length; depth > 0; depth--) {
      const level = path[depth] as Level;
      if (level.message !== null || !isLeaf(level)) break;
      removeChild(path[depth - 1] as Level, level);
      this.#charge(-levelBytes);
    }
    return true;
  }

  /**
   * Iterates over the matching messages. The caller may pause between calls of `next()` while messages change. A
   * message that exists during the whole iteration is returned exactly once.
   */
  match(filter: TopicFilter): RetainedCursor {
    return new LevelCursor(this.#root, filter.split("/"), this.#lastNumber, this.#slab);
  }

  /** Like {@link match}, for a new subscription: never returns a value that is still to be delivered live. */
  replay(filter: TopicFilter): RetainedCursor {
    const cursor = new LevelCursor(this.#root, filter.split("/"), this.#lastNumber, this.#slab);
    cursor.undelivered = this.undelivered;
    return cursor;
  }

  /** False if a replay that begins now finds no QoS 2 message, apart from later changes. */
  get mayReplayQos2(): boolean {
    return this.#qos2Count > 0 || !this.undelivered.isEmpty;
  }

  /** Like {@link replay}, in an order in which any shard can continue after a topic. May omit QoS 0 and 1 messages. */
  replayQos2(filter: TopicFilter, after: TopicName | null): RetainedCursor {
    const reader = new LevelCursor(this.#root, [], this.#lastNumber, this.#slab);
    reader.undelivered = this.undelivered;
    return new Qos2Cursor(new OrderedWalk(this.#root, filter.split("/"), after), reader);
  }

  /**
   * Returns up to `limit` matching messages after a topic (null: from the start). Paging is stateless and returns each
   * unchanged message once. A short page is not necessarily the last.
   * @param filter null matches all topics, including those that begin with `$`
   */
  page(filter: TopicFilter | null, after: TopicName | null, limit: number): RetainedPage {
    const walk = new OrderedWalk(this.#root, filter?.split("/") ?? [], after);
    const messages: Publication[] = [];
    for (let step = 0; step < pageStepsMax; step++) {
      const level = walk.next();
      if (level === null) return { messages, next: null };
      if (level.message !== null && walk.matches) messages.push(unpacked(level.message, this.#slab));
      if (messages.length === limit) break;
    }
    return { messages, next: walk.topic };
  }

  /** Walks over all messages, including those whose topics begin with `$`. */
  all(): RetainedCursor {
    return new LevelCursor(this.#root, null, this.#lastNumber, this.#slab);
  }

  /**
   * Returns a function that removes messages expired at `now` (monotonic milliseconds), one step per call, and returns
   * true after the last step. Returns null if no message can have expired.
   */
  sweep(now: number): (() => boolean) | null {
    if (this.#expiring === 0) return null;
    const cursor = new LevelCursor(this.#root, null, this.#lastNumber, this.#slab);
    return () => {
      for (let visited = 0; visited < sweptPerStep && !cursor.done; visited++) {
        const held = cursor.nextHeld(1);
        if (held === null || !isExpired(held, now, this.#scratch)) continue;
        const message = unpacked(held, this.#slab);
        this.delete(message.topic.name);
        this.#onExpired(message);
      }
      return cursor.done;
    };
  }

  /** Lets `change` correct the arrival time of each message that has an expiry interval. */
  changeExpiring(change: (message: Publication) => void): void {
    if (this.#expiring === 0) return;
    for (const cursor = new LevelCursor(this.#root, null, this.#lastNumber, this.#slab); !cursor.done;) {
      const held = cursor.nextHeld(1);
      if (held === null || expires(held) === 0) continue;
      const message = unpacked(held, this.#slab);
      change(message);
      if (typeof held === "string") (this.#levelOf(message.topic.name) as Level).message = pack(message, this.#scratch);
    }
  }
}

/** Both the message and its levels have the text of the topic. */
function heapBytesOf(message: HeldMessage | null, { length }: TopicName): number {
  if (message === null) return 0;
  return length + (typeof message === "string" ? heapCost.packedRetained + message.length : heapCost.message + length);
}

function bufferBytesOf(message: HeldMessage | null): number {
  return typeof message === "string" ? 0 : storedBytesOf(message);
}

function memoryBytes(message: HeldMessage | null): number {
  return message === null ? 0 : storedBytesOf(message) + messageMemoryBytes;
}
