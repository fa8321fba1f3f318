import {
  addChild,
  type Branch,
  heapCost,
  isLeaf,
  MemoryLedger,
  MemoryUse,
  ownText,
  removeChild,
  StripedMap,
} from "../../foundation/base/mod.ts";
import {
  isReservedTopic,
  isStateTopic,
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
  pack,
  slabBytes,
  storedBytesOf,
  unpacked,
} from "./held-message.ts";
import { MessageSlab } from "./message-slab.ts";
import { messageMemoryBytes, type Publication } from "./publication.ts";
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

/** A walk over retained messages. */
export interface RetainedCursor {
  /** True once the walk is complete. */
  readonly done: boolean;
  /**
   * The next match, or null if there is none within `steps` levels or at the end. The limit keeps a filter that matches
   * few of a million topics from blocking the event loop.
   */
  next(steps: number): Publication | null;
  /** True if the last message was published after the walk began: the new subscriber has already received it live. */
  readonly isNewer: boolean;
  /** Returns a walk over one topic, which counts as having begun with this walk. */
  only(topic: TopicName): RetainedCursor;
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

/** A level of one or more topics. */
interface Level extends Branch<Level, StripedMap<Level>> {
  readonly name: string;
  /** The retained message of the topic that ends at this level. */
  message: HeldMessage | null;
  /** Sequence number of the message among those published on this shard; 0 if it came from another shard. */
  number: number;
}

function makeLevel(name: string): Level {
  return { name, message: null, number: 0, one: null, several: null };
}

function childOf({ one, several }: Level, name: string): Level | null {
  if (several !== null) return several.get(name) ?? null;
  return one !== null && one.name === name ? one : null;
}

function makeTable(): StripedMap<Level> {
  return new StripedMap<Level>(({ name }) => name);
}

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
    return this.#count - this.lockedTenants.size;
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
    this.#put(name, isLimited ? this.#smallest(message) : message);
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

/** Children that a {@link LevelCursor} still has to visit. */
interface Frame {
  readonly children: Iterator<Level>;
  /** Index of the filter level that the children have to match. */
  readonly depth: number;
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

class LevelCursor implements RetainedCursor {
  readonly #root: Level;
  readonly #parts: readonly string[];
  readonly #all: boolean;
  readonly #stack: Frame[] = [];
  /**
   * The matching level found last. Its message is read only when the caller asks for it: it may change until then, and
   * the client must not get the old message after the new one.
   */
  #found: Level | null = null;
  readonly #lastNumber: number;
  readonly #slab: MessageSlab;
  isNewer = false;
  /** If set, {@link next} returns the last delivered value of these topics. */
  undelivered: UndeliveredChanges | null = null;

  /** @param parts the levels of the filter; null matches all topics, including those that begin with `$` */
  constructor(root: Level, parts: readonly string[] | null, lastNumber: number, slab: MessageSlab) {
    this.#root = root;
    this.#lastNumber = lastNumber;
    this.#parts = parts ?? ["#"];
    this.#all = parts === null;
    this.#slab = slab;
    this.#enter(root, 0);
  }

  get done(): boolean {
    return this.#found === null && this.#stack.length === 0;
  }

  next(steps: number): Publication | null {
    const held = this.nextHeld(steps);
    if (held === null) return null;
    const message = unpacked(held, this.#slab);
    const delivered = this.undelivered?.lastDelivered(message.topic.name) ?? null;
    if (delivered === null) return message;
    this.isNewer = delivered.number > this.#lastNumber;
    return delivered.message === null ? null : unpacked(delivered.message, this.#slab);
  }

  only(topic: TopicName): RetainedCursor {
    const cursor = new LevelCursor(this.#root, topic.split("/"), this.#lastNumber, this.#slab);
    cursor.undelivered = this.undelivered;
    return cursor;
  }

  /** Like {@link next}, without the cost of unpacking. */
  nextHeld(steps: number): HeldMessage | null {
    for (let step = 0; step <= steps; step++) {
      const message = this.#found?.message ?? null;
      this.isNewer = (this.#found?.number ?? 0) > this.#lastNumber;
      this.#found = null;
      if (message !== null) return message;
      const frame = this.#stack.at(-1);
      if (frame === undefined) return null;
      const entry = frame.children.next();
      if (entry.done === true) {
        this.#stack.pop();
        continue;
      }
      const level = entry.value;
      // [MQTT-4.7.2-1] A wildcard in the first level does not match topics that begin with '$'.
      if (!this.#all && frame.depth === 0 && this.#stack.length === 1 && level.name.startsWith("$")) continue;
      const below = this.#parts[frame.depth] === "#" ? frame.depth : frame.depth + 1;
      this.#enter(level, below);
    }
    return null;
  }

  /**
   * Continues at `start`, which matches the first `first` parts of the filter. Recursion could overflow the call stack,
   * because a filter may have 65,535 levels.
   */
  #enter(start: Level, first: number): void {
    let level: Level | null = start;
    for (let depth = first; level !== null; depth++) {
      const part = this.#parts[depth];
      // Section 4.7.1.2: "a/#" also matches "a", and "#" stands for any number of levels.
      if (part === undefined || part === "#") this.#found = level;
      if (part === "#" || part === "+") this.#descend(level, depth);
      if (part === undefined || part === "#" || part === "+") return;
      level = childOf(level, part);
    }
  }

  #descend({ one, several }: Level, depth: number): void {
    if (several !== null) this.#stack.push({ children: several.values(), depth });
    else if (one !== null) this.#stack.push({ children: [one].values(), depth });
  }
}

/** The children of a level that an {@link OrderedWalk} still has to visit. */
interface OpenLevel {
  readonly level: Level;
  children: readonly Level[];
  at: number;
  /** The next lookup starts after this child; null starts at the first. */
  afterChild: string | null;
  /** True if no more children follow `children`. */
  ended: boolean;
}

/** Children fetched per lookup. */
const childrenPerLookup = 100;

/** Walks over the levels that a filter reaches, in the order of `StripedMap.after`, which is stable under changes. */
class OrderedWalk {
  readonly #parts: readonly string[];
  /** Levels from this depth on all match; Infinity if the filter has no `#`. */
  readonly #allFrom: number;
  readonly #open: OpenLevel[];
  readonly #path: string[] = [];

  /** @param parts the levels of the filter; empty to match all topics */
  constructor(root: Level, parts: readonly string[], after: string | null) {
    const hash = parts.length === 0 ? 0 : parts.indexOf("#");
    this.#parts = parts;
    this.#allFrom = hash < 0 ? Infinity : hash;
    this.#open = [openLevel(root)];
    if (after !== null) this.#resume(after.split("/"));
  }

  /** Topic of the level that {@link next} returned last. */
  get topic(): string {
    return this.#path.join("/");
  }

  /** True if that topic matches the whole filter, not just a prefix of it. */
  get matches(): boolean {
    return this.#path.length === this.#parts.length || this.#path.length >= this.#allFrom;
  }

  next(): Level | null {
    for (;;) {
      const parent = this.#open.at(-1);
      if (parent === undefined) return null;
      const depth = this.#open.length - 1;
      const child = this.#nextChild(parent, depth);
      this.#path.length = Math.min(this.#path.length, depth);
      if (child === null) {
        this.#open.pop();
        continue;
      }
      this.#path.push(child.name);
      this.#open.push(openLevel(child));
      return child;
    }
  }

  /** Resumes after a topic, which may have been deleted. */
  #resume(names: readonly string[]): void {
    for (const [depth, name] of names.entries()) {
      const parent = this.#open[depth] as OpenLevel;
      parent.afterChild = name;
      if (!this.#isWild(depth)) parent.ended = true;
      const child = this.#reaches(depth, name) ? childOf(parent.level, name) : null;
      if (child === null) return;
      this.#path.push(name);
      this.#open.push(openLevel(child));
    }
  }

  #isWild(depth: number): boolean {
    return depth >= this.#allFrom || this.#parts[depth] === "+";
  }

  #reaches(depth: number, name: string): boolean {
    // [MQTT-4.7.2-1]
    if (this.#isWild(depth)) return depth > 0 || !name.startsWith("$") || this.#parts.length === 0;
    return this.#parts[depth] === name;
  }

  #nextChild(parent: OpenLevel, depth: number): Level | null {
    for (;;) {
      const child = parent.children[parent.at++];
      if (child !== undefined && this.#reaches(depth, child.name)) return child;
      if (child !== undefined) continue;
      if (parent.ended) return null;
      this.#lookUp(parent, depth);
    }
  }

  #lookUp(parent: OpenLevel, depth: number): void {
    parent.at = 0;
    if (!this.#isWild(depth)) {
      const part = this.#parts[depth];
      const child = part === undefined ? null : childOf(parent.level, part);
      parent.children = child === null ? [] : [child];
      parent.ended = true;
      return;
    }
    const { one, several } = parent.level;
    if (several === null && parent.afterChild === null) {
      parent.children = one === null ? [] : [one];
      parent.ended = true;
      return;
    }
    const table = several ?? makeTable();
    if (one !== null) table.add(one);
    const { entries, next } = table.after(parent.afterChild, childrenPerLookup);
    parent.children = entries;
    parent.afterChild = next;
    parent.ended = next === null;
  }
}

function openLevel(level: Level): OpenLevel {
  return { level, children: [], at: 0, afterChild: null, ended: false };
}
