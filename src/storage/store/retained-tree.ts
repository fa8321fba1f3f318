// The tree of topic levels in which the retained store keeps its messages, and the walks over that tree.
import { type Branch, keyPrecedes, StripedMap } from "../../foundation/base/mod.ts";
import type { TopicName } from "../../foundation/protocol/mod.ts";
import { type HeldMessage, isQos2, unpacked } from "./held-message.ts";
import type { MessageSlab } from "./message-slab.ts";
import type { Publication } from "./publication.ts";
import type { UndeliveredChanges } from "./undelivered-changes.ts";

/** A level of one or more topics. */
export interface Level extends Branch<Level, StripedMap<Level>> {
  readonly name: string;
  /** The retained message of the topic that ends at this level. */
  message: HeldMessage | null;
  /** Sequence number of the message among those published on this shard; 0 if it came from another shard. */
  number: number;
}

/** Creates a level without a message or children. */
export function makeLevel(name: string): Level {
  return { name, message: null, number: 0, one: null, several: null };
}

/** Returns the child with this name, or null. */
export function childOf({ one, several }: Level, name: string): Level | null {
  if (several !== null) return several.get(name) ?? null;
  return one !== null && one.name === name ? one : null;
}

/** Creates the table for a level with several children. */
export function makeTable(): StripedMap<Level> {
  return new StripedMap<Level>(({ name }) => name);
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

/** Children that a {@link LevelCursor} still has to visit. */
interface Frame {
  readonly children: Iterator<Level>;
  /** Index of the filter level that the children have to match. */
  readonly depth: number;
}

/** Walks over the messages that match a filter, in no particular order. */
export class LevelCursor implements RetainedCursor {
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

  /** Like {@link next}, for a level with a message that another walk has found. */
  read(level: Level): Publication | null {
    this.#found = level;
    return this.next(0);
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

/** Returns true if an {@link OrderedWalk} reaches `topic` before `other`. All shards and nodes agree on this order. */
export function topicPrecedes(topic: string, other: string): boolean {
  const [names, others] = [topic.split("/"), other.split("/")];
  for (const [depth, otherName] of others.entries()) {
    const name = names[depth];
    if (name !== otherName) return name === undefined || keyPrecedes(name, otherName);
  }
  return false;
}

/** Children fetched per lookup. Each lookup scans a small table whole, so a long walk fetches more children. */
const childrenPerLookup = { page: 100, replay: 2048 } as const;

/** Walks over the QoS 2 messages that match a filter, in the order of {@link topicPrecedes}. */
export class Qos2Cursor implements RetainedCursor {
  readonly #walk: OrderedWalk;
  readonly #reader: LevelCursor;
  done = false;

  /** @param reader reads the messages, and determines which of them are newer than the walk */
  constructor(walk: OrderedWalk, reader: LevelCursor) {
    this.#walk = walk;
    this.#reader = reader;
    walk.purpose = "replay";
  }

  get isNewer(): boolean {
    return this.#reader.isNewer;
  }

  next(steps: number): Publication | null {
    // The last delivered message of a topic can have another QoS than its level's message.
    const readsAll = this.#reader.undelivered?.isEmpty === false;
    for (let step = 0; step <= steps && !this.done; step++) {
      const level = this.#walk.next();
      if (level === null) this.done = true;
      else if (this.#walk.matches && (readsAll || isQos2(level.message))) return this.#reader.read(level);
    }
    return null;
  }

  only(topic: TopicName): RetainedCursor {
    return this.#reader.only(topic);
  }
}

/** Walks over the levels that a filter reaches, in the order of `StripedMap.after`, which is stable under changes. */
export class OrderedWalk {
  readonly #parts: readonly string[];
  /** Levels from this depth on all match; Infinity if the filter has no `#`. */
  readonly #allFrom: number;
  readonly #open: OpenLevel[];
  readonly #path: string[] = [];
  purpose: keyof typeof childrenPerLookup = "page";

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
    const { entries, next } = table.after(parent.afterChild, childrenPerLookup[this.purpose]);
    parent.children = entries;
    parent.afterChild = next;
    parent.ended = next === null;
  }
}

function openLevel(level: Level): OpenLevel {
  return { level, children: [], at: 0, afterChild: null, ended: false };
}
