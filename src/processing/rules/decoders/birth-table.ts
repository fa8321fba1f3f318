/** Remembers the aliases and data types that Sparkplug births define. */
import { tenantOf } from "../../../foundation/protocol/mod.ts";
import { isSequenceKey, type SequencedMessage, SequenceTable } from "./sequence-table.ts";

/** A metric of a birth. Only a template has members. */
export interface BirthMetric {
  /** Empty if the name could not be read. */
  readonly name: string;
  /** Decimal digits, because an alias has 64 bits. */
  readonly alias?: string;
  readonly type: number;
  readonly members?: readonly BirthMetric[];
}

/** The position of a message in a flow's queue. */
interface Position {
  /** Increases with each message of one queue. */
  readonly number: number;
  /** Arrival time, in milliseconds since 1970. */
  readonly at: number;
}

/** Each queue starts its numbers at a random value below 2^46, so numbers further apart come from different queues. */
const queueSpan = 2 ** 32;

/** Times only order messages that were moved here from another queue, because the clock can be set back. */
function isAfter(one: Position, other: Position): boolean {
  return Math.abs(one.number - other.number) < queueSpan ? one.number > other.number : one.at > other.at;
}

/** True if a birth is ahead of a message in the queue, but arrived later. The store keeps whole milliseconds. */
function hasOvertaken(birth: Position, message: MessageOrder): boolean {
  return message.mayBeOvertaken === true && birth.at > message.at + 1;
}

/** What was defined from one message on. */
interface Generation {
  readonly since: Position;
  /** Null after a death, or after a birth that could not be read. */
  readonly metrics: readonly BirthMetric[] | null;
  /** The `bdSeq` of an NBIRTH, which identifies the matching NDEATH. */
  readonly session?: string;
  /** Only without metrics: a message has failed, so it may belong to a birth that the table never saw. */
  readonly hasFailure?: boolean;
  /** True if the aliases were removed from `metrics`, because a gap in `seq` may hide another birth. */
  readonly hasGap?: boolean;
}

/** The definitions that apply to a message. */
export type Birth = Pick<Generation, "metrics" | "hasGap">;

const noBirth: Birth = { metrics: null };

/** The edge node itself, or one of its devices. */
interface Scope {
  /** Oldest first. The earlier ones serve retries of dead letters. */
  readonly generations: readonly Generation[];
  /** The last message that changed the scope. */
  readonly changedAt: Position;
}

/** A scope as `GROUP/NODE/DEVICE` and JSON. The device is empty for the node itself. Null removes the scope. */
export type BirthRecord = readonly [key: string, json: string | null];

/** Where a message belongs. */
export interface BirthScope {
  /** `GROUP/NODE` */
  readonly node: string;
  /** Empty for a message of the edge node itself. */
  readonly device: string;
}

/** The position of a message among the births. */
export interface MessageOrder extends Position {
  /** True if later messages may have been decoded already. */
  readonly isRetry: boolean;
  /** True for QoS 1 and 2. Between shards, such a message is slower than a later message with QoS 0. */
  readonly mayBeOvertaken?: boolean;
  /** If set, only births with the same owner apply to the message. */
  readonly owner?: unknown;
}

/** Which messages of an edge node reach a decoder: all, or all except DDEATH, which each device may have sent once. */
export type SequenceCheck = "all" | "withoutDeaths";

/** Limits of one table. Beyond them, the tenant that uses the most loses the scopes with its oldest births. */
export const birthLimits = { scopes: 20_000, characters: 32_000_000 } as const;

const generationsMax = 5;

interface Entry extends Scope {
  readonly characters: number;
  readonly owner: unknown;
}

/** The births of all edge nodes and devices. An alias is only ever resolved within the scope that defined it. */
export class BirthTable {
  /** By key, least recently changed first. */
  readonly #entries = new Map<string, Entry>();
  /** The keys of each edge node. */
  readonly #nodes = new Map<string, Set<string>>();
  /** The keys of each tenant, least recently changed first, and the size of their entries. */
  readonly #tenants = new Map<string | undefined, { readonly keys: Set<string>; characters: number }>();
  /** Keys that have changed since {@link takeChanges}; null if the table is not stored. */
  readonly #changed: Set<string> | null;
  readonly #sequences = new SequenceTable((key) => this.#changed?.add(key));
  #characters = 0;

  /** @param records the stored table, which enables {@link takeChanges} */
  constructor(records?: readonly BirthRecord[]) {
    for (const [key, json] of records ?? []) {
      if (json === null) continue;
      if (isSequenceKey(key)) this.#sequences.restore(key, json);
      else this.#put(key, JSON.parse(json) as Scope, undefined);
    }
    this.#changed = records === undefined ? null : new Set();
  }

  /** The birth that preceded a message. Its metrics are null if there is none. */
  birthFor({ node, device }: BirthScope, order: MessageOrder): Birth {
    const entry = this.#entries.get(`${node}/${device}`);
    if (entry === undefined || entry.owner !== order.owner) return noBirth;
    const earlier = entry.generations.filter(({ since }) => !order.isRetry || !isAfter(since, order));
    const last = earlier.pop();
    if (last === undefined) return noBirth;
    // Clocks are not exact enough to choose between the two births.
    const isInDoubt = hasOvertaken(last.since, order) && earlier.some(({ metrics }) => metrics !== null);
    return isInDoubt ? noBirth : last;
  }

  /**
   * Follows the `seq` of an edge node. After a gap, the aliases of the node and of all its devices are unknown. Names
   * keep their data types, because a metric with a name cannot be mistaken for another.
   * @param message null if it could not be parsed
   */
  noteSequence(node: string, order: MessageOrder, message: SequencedMessage | null, check: SequenceCheck): void {
    const keys = this.#nodes.get(node) ?? new Set<string>();
    if (message === null) return this.#sequences.noteUnread(node);
    const missing = this.#sequences.advance(node, message);
    const devices = keys.size - (keys.has(`${node}/`) ? 1 : 0);
    if (missing <= (check === "withoutDeaths" ? devices : 0)) return;
    for (const key of Array.from(keys)) {
      const entry = this.#entries.get(key);
      const { metrics = null, session } = entry?.generations.at(-1) ?? {};
      if (metrics === null || !metrics.some(hasAlias)) continue;
      const birth = { metrics: withoutAliases(metrics), hasGap: true, ...(session !== undefined && { session }) };
      this.#append(key, { ...order, owner: entry?.owner }, birth);
    }
    this.#evict();
  }

  /** True if the table has a birth of the edge node or of one of its devices, even one that has ended. */
  hasNode(node: string): boolean {
    return this.#nodes.has(node);
  }

  /** Accepts any `seq` in the next message of an edge node. */
  restartSequence(node: string): void {
    this.#sequences.forget(node);
  }

  /** Applies an NDEATH, unless it is the will of an earlier connection. @param session its `bdSeq` */
  noteDeath(node: string, order: MessageOrder, session: string | undefined): void {
    const entry = this.#entries.get(`${node}/`);
    if (entry?.generations.at(-1)?.session !== session) return;
    // Some devices use the same `bdSeq` after every reboot.
    if (entry === undefined || !hasOvertaken(entry.changedAt, order)) this.endNode(node, order);
  }

  /** Records a birth. Null metrics end the previous birth. */
  define(scope: BirthScope, order: MessageOrder, birth: Omit<Generation, "since">): void {
    if (this.#isOutdated(scope, order)) return;
    this.#append(`${scope.node}/${scope.device}`, order, birth);
    this.#evict();
  }

  /** Records that a message could not be decoded. If no birth applied to it, none will apply to its retry. */
  noteFailure({ node, device }: BirthScope, order: MessageOrder): void {
    const key = `${node}/${device}`;
    const entry = this.#entries.get(key);
    const last = entry?.generations.at(-1);
    if (entry === undefined || last?.metrics !== null || last.hasFailure === true) return;
    if (order.isRetry && isAfter(last.since, order)) return;
    const generations = [...entry.generations.slice(0, -1), { ...last, hasFailure: true }];
    this.#entries.set(key, { ...entry, generations });
    this.#changed?.add(key);
  }

  /** Ends the births of an edge node and of all its devices. */
  endNode(node: string, order: MessageOrder): void {
    if (this.#isOutdated({ node, device: "" }, order)) return;
    for (const key of Array.from(this.#nodes.get(node) ?? [])) this.#append(key, order, { metrics: null });
  }

  /** Ends all births, except those whose record keys `isCurrent` accepts. */
  endUnless(order: MessageOrder, isCurrent: (key: string) => boolean): void {
    for (const key of Array.from(this.#entries.keys()))
      if (!isCurrent(key)) this.#append(key, order, { metrics: null });
  }

  /** Removes the births of a tenant, including those that have ended. */
  forgetTenant(tenant: string): void {
    for (const key of Array.from(this.#tenants.get(tenant)?.keys ?? [])) this.#forget(key);
  }

  /** All births, without the sequences. */
  records(): BirthRecord[] {
    return Array.from(this.#entries.keys(), (key) => this.#recordOf(key));
  }

  /** The changes since the last call. */
  takeChanges(): BirthRecord[] {
    const changes = Array.from(this.#changed ?? [], (key) => this.#recordOf(key));
    this.#changed?.clear();
    return changes;
  }

  #evict(): void {
    while (this.#entries.size > birthLimits.scopes || this.#characters > birthLimits.characters) {
      const isByCount = this.#entries.size > birthLimits.scopes;
      const largest = [...this.#tenants.values()].reduce((one, other) =>
        (isByCount ? other.keys.size > one.keys.size : other.characters > one.characters) ? other : one,
      );
      const [key = ""] = largest.keys;
      this.#forget(key);
    }
  }

  #forget(key: string): void {
    this.#remove(key);
    this.#changed?.add(key);
    if (!this.#nodes.has(nodeOf(key))) this.#sequences.forget(nodeOf(key));
  }

  /** A retried birth or death must not replace what later messages have defined. */
  #isOutdated({ node, device }: BirthScope, order: MessageOrder): boolean {
    if (!order.isRetry) return false;
    const keys = device === "" ? Array.from(this.#nodes.get(node) ?? []) : [`${node}/`, `${node}/${device}`];
    return keys.some((key) => isAfter(this.#entries.get(key)?.changedAt ?? order, order));
  }

  #append(key: string, { number, at, owner }: MessageOrder, birth: Omit<Generation, "since">): void {
    const position = { number, at };
    const before = this.#entries.get(key)?.generations ?? [];
    if (birth.metrics === null && (before.at(-1)?.metrics ?? null) === null) return;
    const last = before.findLastIndex(({ metrics }) => metrics !== null);
    // A rebirth usually repeats the previous birth, which then stays valid from its first message on.
    const isRepeated =
      last >= 0 &&
      before.at(-1)?.hasFailure !== true &&
      JSON.stringify(before[last]?.metrics) === JSON.stringify(birth.metrics);
    const generations = isRepeated
      ? [...before.slice(0, last), { ...birth, since: before[last]?.since ?? position }]
      : [...before, { ...birth, since: position }].slice(this.#changed === null ? -1 : -generationsMax);
    this.#remove(key);
    this.#put(key, { generations, changedAt: position }, owner);
    this.#changed?.add(key);
  }

  #put(key: string, scope: Scope, owner: unknown): void {
    const characters = key.length + JSON.stringify(scope).length;
    this.#entries.set(key, { ...scope, characters, owner });
    this.#characters += characters;
    const usage = this.#tenants.get(tenantOf(key)) ?? { keys: new Set<string>(), characters: 0 };
    usage.keys.add(key);
    usage.characters += characters;
    this.#tenants.set(tenantOf(key), usage);
    const node = nodeOf(key);
    this.#nodes.set(node, (this.#nodes.get(node) ?? new Set<string>()).add(key));
  }

  #remove(key: string): void {
    const characters = this.#entries.get(key)?.characters ?? 0;
    this.#characters -= characters;
    const usage = this.#tenants.get(tenantOf(key));
    if (usage?.keys.delete(key) === true) usage.characters -= characters;
    if (usage?.keys.size === 0) this.#tenants.delete(tenantOf(key));
    this.#entries.delete(key);
    const keys = this.#nodes.get(nodeOf(key));
    keys?.delete(key);
    if (keys?.size === 0) this.#nodes.delete(nodeOf(key));
  }

  #recordOf(key: string): BirthRecord {
    if (isSequenceKey(key)) return [key, this.#sequences.jsonOf(key)];
    const entry = this.#entries.get(key);
    if (entry === undefined) return [key, null];
    return [key, JSON.stringify({ generations: entry.generations, changedAt: entry.changedAt })];
  }
}

function hasAlias({ alias, members }: BirthMetric): boolean {
  return alias !== undefined || members?.some(hasAlias) === true;
}

function withoutAliases(metrics: readonly BirthMetric[]): BirthMetric[] {
  return metrics.map(({ name, type, members }) => ({
    name,
    type,
    ...(members && { members: withoutAliases(members) }),
  }));
}

function nodeOf(key: string): string {
  return key.slice(0, key.lastIndexOf("/"));
}
