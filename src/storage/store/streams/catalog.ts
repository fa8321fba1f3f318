import { groupLimits, tenantOf } from "../../../foundation/protocol/mod.ts";
import { readEntries } from "../engine/database.ts";
import { KeySpace, spaceRange } from "../events/store-keys.ts";
import { groupOf, windowDefinition } from "./consumer-group.ts";
import type { Destination, DestinationDefinition, DestinationStatus } from "./destination.ts";
import { newQueueCounters, type StoredQueueCounters, StoredWorkQueue } from "./stored-queue.ts";
import { StoredStream } from "./stored-stream.ts";
import type { StreamCommand } from "./stream-command.ts";
import type { StreamStoreDependencies } from "./stream-host.ts";
import type { StreamChanges } from "./stream-request.ts";
import type { StreamCounters } from "./stream-tail.ts";
import { definitionCopyKey, idKey, jsonValue, type KeyChanges, readJson } from "./stream-values.ts";

/** The value under identifier 0. */
export interface CatalogHead {
  /** Incremented by each event that changes a destination. */
  version: number;
  /** The version at which a definition last changed. */
  definedAt: number;
  lastId: number;
  /** The latest store time that a message or dead letter has. Absent in formats 1 to 3. */
  latest?: number;
}

/** The value under a destination's identifier. A deleted destination keeps a marker until its data is gone. */
export type CatalogValue =
  | (Destination & { readonly changedAt: number; readonly counters: StreamCounters | StoredQueueCounters })
  | { readonly isDeleted: true };

/** A second copy of a definition, from which a repair rebuilds a lost {@link CatalogValue}. */
export type DefinitionCopy = Destination & Pick<StreamCounters, "removedTo" | "erasure">;

/** A destination and its messages. */
export interface CatalogEntry {
  destination: Destination;
  readonly data: StoredStream | StoredWorkQueue;
  /** The version of the last change. */
  changedAt: number;
}

/** All destinations of a store. Changes are applied first, and become visible with {@link commit}. */
export class Catalog {
  /** Deleted destinations whose data is still stored. */
  readonly deleted: Set<number> = new Set();
  readonly #dependencies: StreamStoreDependencies;
  readonly #entries = new Map<number, CatalogEntry>();
  #head: CatalogHead = { version: 0, definedAt: 0, lastId: 0 };
  /** The identifiers that the current commit has changed. */
  readonly #changed = new Set<number>();
  /** The destinations whose {@link DefinitionCopy} this run has not written since their last definition. */
  readonly #uncopied = new Set<number>();
  #committedHead: CatalogHead = { ...this.#head };
  readonly #committed = new Map<number, CatalogEntry>();

  constructor(dependencies: StreamStoreDependencies) {
    this.#dependencies = dependencies;
  }

  /** @throws AkasaError `store_damaged` */
  async load(): Promise<void> {
    const { database } = this.#dependencies;
    for (const [key, stored] of await readEntries(database, spaceRange(KeySpace.destination))) {
      const id = key.readUInt32BE(1);
      if (id === 0) {
        this.#head = readJson(key, stored) as CatalogHead;
        continue;
      }
      const value = readJson(key, stored) as CatalogValue;
      this.#changed.add(id);
      if ("isDeleted" in value) continue;
      const { counters, changedAt, ...destination } = value;
      const data = this.#dataOf(id, counters);
      configure(data, destination);
      await data.load(database);
      this.#uncopied.add(id);
      this.#entries.set(id, { destination, data, changedAt });
    }
    this.commit();
  }

  /** All destinations, including uncommitted changes. */
  get entries(): Iterable<CatalogEntry> {
    return this.#entries.values();
  }

  /** The committed destinations. */
  get committed(): ReadonlyMap<number, CatalogEntry> {
    return this.#committed;
  }

  /** The committed version. */
  get version(): number {
    return this.#committedHead.version;
  }

  /** See {@link CatalogHead.latest}. */
  get latest(): number {
    return this.#head.latest ?? 0;
  }

  /** Notes a store time that the current commit stores. */
  noteTime(stored: number): void {
    if (stored > this.latest) this.#head.latest = stored;
  }

  /** Returns a destination's next offset, including uncommitted appends; null if the destination is gone. */
  nextOf(id: number): number | null {
    const data = this.#entries.get(id)?.data;
    return (data instanceof StoredStream ? data.tail : data)?.counters.next ?? null;
  }

  /** Returns the bytes that the other destinations of the same tenant reserve, including uncommitted changes. */
  reservedByOthers(definition: DestinationDefinition): number {
    let bytes = 0;
    for (const { destination, data } of this.#entries.values()) {
      const other = destination.definition;
      if (isSame(other, definition) || tenantOf(other.name) !== tenantOf(definition.name)) continue;
      if (groupOf(destination) !== undefined) continue;
      // A queue keeps its messages when its limit is lowered.
      const held = data instanceof StoredWorkQueue ? data.counters.bytes + data.counters.deadLetterBytes : 0;
      bytes += Math.max(other.bytesMax ?? Infinity, held);
    }
    return bytes;
  }

  /** Returns a destination's messages in order to change them; null if the destination is gone. */
  change(id: number): CatalogEntry["data"] | null {
    const entry = this.#entries.get(id);
    if (entry === undefined) return null;
    entry.changedAt = ++this.#head.version;
    this.#changed.add(id);
    return entry.data;
  }

  /**
   * Creates or updates a destination.
   * @param declaredBy computes the new list from the old list, which may be null
   * @param now the store time until which the previous limits apply
   */
  define(
    definition: DestinationDefinition,
    declaredBy: (before: Destination["declaredBy"]) => Destination["declaredBy"],
    now: number,
  ): void {
    const known = [...this.#entries.values()].find(({ destination }) => isSame(destination.definition, definition));
    const id = known?.destination.id ?? ++this.#head.lastId;
    const counters =
      definition.kind === "queue" ? newQueueCounters() : { next: 0, position: 0, lastTimestamp: 0, tailStart: 0 };
    const destination = { id, definition, declaredBy: declaredBy(known?.destination.declaredBy ?? null) };
    const data = known?.data ?? this.#dataOf(id, counters);
    this.#entries.set(id, { destination, data, changedAt: 0 });
    if (known?.data instanceof StoredStream) known.data.retention.keepRemoved(now);
    if (data instanceof StoredStream && definition.kind === "stream")
      data.purges.limitPerTopic(definition.messagesPerTopicMax);
    this.#uncopied.add(id);
    configure(data, destination);
    this.change(id);
    this.#head.definedAt = this.#head.version;
    if (definition.kind !== "stream") return;
    for (const window of this.#windowsOf(id)) {
      const group = groupOf(window.destination);
      if (group !== undefined) this.define(windowDefinition(definition, group), () => null, now);
    }
  }

  /** Creates a consumer group. A reset gives it a new identifier, so that late acknowledgements have no effect. */
  defineGroup({ group, offset, isReset = false }: StreamCommand & { kind: "group" }, changes: KeyChanges): void {
    const stream = this.#entries.get(group.stream)?.destination.definition;
    if (stream?.kind !== "stream") return;
    const definition = windowDefinition(stream, group);
    const siblings = this.#windowsOf(group.stream);
    const known = siblings.find(({ destination }) => isSame(destination.definition, definition))?.data;
    if (known === undefined) {
      const tenant = tenantOf(stream.name);
      const all = [...this.entries].filter(({ destination }) => groupOf(destination) !== undefined);
      const owned =
        tenant === undefined ? siblings : all.filter((each) => tenantOf(each.destination.definition.name) === tenant);
      if (all.length >= groupLimits.total || owned.length >= groupLimits.perOwner) return;
    } else if (isReset) this.delete(known.id, changes);
    else return;
    this.define(definition, () => null, 0);
    const window = this.change(this.#head.lastId) as StoredWorkQueue;
    window.advance(Math.min(offset, this.nextOf(group.stream) ?? 0));
    if (known instanceof StoredWorkQueue) window.setTotals(known.counters);
  }

  #windowsOf(stream: number): CatalogEntry[] {
    return [...this.entries].filter(({ destination }) => groupOf(destination)?.stream === stream);
  }

  /** Replaces the destinations that a node declares. A standalone broker and a cluster supersede each other. */
  declare(node: string, definitions: readonly DestinationDefinition[], now: number): void {
    const others = (nodes: Destination["declaredBy"]): string[] =>
      (nodes ?? []).filter((other) => node !== "" && other !== "" && other !== node);
    for (const { destination } of Array.from(this.#entries.values())) {
      const { definition, declaredBy } = destination;
      if (declaredBy === null || definitions.some((each) => isSame(each, definition))) continue;
      if (others(declaredBy).length < declaredBy.length) this.define(definition, others, now);
    }
    for (const definition of definitions)
      this.define(definition, (before) => [...others(before), node].toSorted(), now);
  }

  /** Returns a stream in order to remove messages, which the copy of its definition records too. */
  changeHistory(id: number): StoredStream | null {
    const data = this.change(id);
    if (!(data instanceof StoredStream)) return null;
    this.#uncopied.add(id);
    return data;
  }

  delete(id: number, changes: KeyChanges): void {
    const data = this.change(id);
    if (data === null) return;
    for (const window of this.#windowsOf(id)) this.delete(window.data.id, changes);
    changes.push([definitionCopyKey(data instanceof StoredStream ? "stream" : "queue", id), null]);
    this.#entries.delete(id);
    this.#head.definedAt = this.#head.version;
  }

  /** Adds the changed definitions and counters to a commit. */
  flush(changes: KeyChanges): void {
    if (this.#changed.size > 0) changes.push([idKey(KeySpace.destination, 0), jsonValue(this.#head)]);
    for (const id of this.#changed) {
      const entry = this.#entries.get(id);
      if (entry?.data instanceof StoredStream) entry.data.flush(changes);
      changes.push([idKey(KeySpace.destination, id), jsonValue(valueOf(entry))]);
      if (!this.#uncopied.delete(id) || entry === undefined) continue;
      changes.push([definitionCopyKey(entry.destination.definition.kind, id), jsonValue(copyOf(entry))]);
    }
  }

  /** Makes the applied changes visible. Returns false if there were none. */
  commit(): boolean {
    const hasChanges = this.#changed.size > 0;
    this.#committedHead = { ...this.#head };
    for (const id of this.#changed) {
      const entry = this.#entries.get(id);
      if (entry === undefined) {
        const gone = this.#committed.get(id)?.data;
        if (gone instanceof StoredStream) gone.compaction.close();
        this.#committed.delete(id);
        this.deleted.add(id);
        continue;
      }
      if (entry.data instanceof StoredStream) entry.data.tail.commit();
      else entry.data.commit(entry.changedAt);
      this.#committed.set(id, { ...entry });
    }
    this.#changed.clear();
    return hasChanges;
  }

  /** Returns the committed changes after a version, or null if there are none. */
  changesAfter(after: number, noticesAfter: number): StreamChanges | null {
    const { version, definedAt } = this.#committedHead;
    if (version <= after) return null;
    const entries = [...this.#committed.values()];
    return {
      version,
      destinations: definedAt > after ? entries.map(({ destination }) => destination) : null,
      statuses: entries.filter(({ changedAt }) => changedAt > after).map((entry) => statusOf(entry, noticesAfter)),
    };
  }

  #dataOf(id: number, counters: StreamCounters | StoredQueueCounters): CatalogEntry["data"] {
    return "tailStart" in counters
      ? new StoredStream(id, counters, this.#dependencies)
      : new StoredWorkQueue(id, counters);
  }
}

function isSame(one: DestinationDefinition, other: DestinationDefinition): boolean {
  return one.kind === other.kind && one.name === other.name;
}

function configure(data: CatalogEntry["data"], { definition, declaredBy }: Destination): void {
  if (data instanceof StoredWorkQueue && definition.kind === "queue") data.configure(definition);
  if (!(data instanceof StoredStream && definition.kind === "stream")) return;
  data.blocks.name = definition.name;
  // Removing a stream from the configuration must not delete its data, not even by age.
  data.retention.limits = declaredBy?.length === 0 ? { ...definition, ageSecondsMax: null } : definition;
}

function valueOf(entry: CatalogEntry | undefined): CatalogValue {
  if (entry === undefined) return { isDeleted: true };
  const { destination, data, changedAt } = entry;
  return { ...destination, changedAt, counters: data instanceof StoredStream ? data.tail.counters : data.counters };
}

function copyOf({ destination, data }: CatalogEntry): DefinitionCopy {
  if (!(data instanceof StoredStream)) return destination;
  const { removedTo, erasure } = data.tail.counters;
  return { ...destination, ...(removedTo && { removedTo }), ...(erasure && { erasure }) };
}

function statusOf({ data, changedAt }: CatalogEntry, noticesAfter: number): DestinationStatus {
  if (data instanceof StoredStream) return { id: data.id, next: data.tail.committed.next, queue: null };
  const status = { id: data.id, next: data.committed.next, queue: data.committed, version: changedAt };
  const notices = data.feed.after(noticesAfter);
  return notices === null ? status : { ...status, notices };
}
