import type { Life } from "../../base/fuzz/timeline.ts";
import { pause } from "../../base/mod.ts";
import type { Database, DatabaseReader, Flush, Page, ReadRequest } from "../engine/database.ts";
import { entryEnd, EntryList, keyAt, valueAt, valueLength } from "../engine/entries.ts";
import { positionEvent } from "../events/position-event.ts";
import { KeySpace } from "../events/store-keys.ts";
import { sealValue } from "../events/value-checksum.ts";
import type { DiskStore } from "../folder/disk-store.ts";
import type { JournalDatabase } from "../writer/journal-database.ts";
import { type LogPosition, positionOf } from "../writer/restore.ts";
import type { StoreEntries } from "../writer/store-writer.ts";

/** Values by key. Keys are Latin-1 strings, which sort like their bytes. */
export type Entries = ReadonlyMap<string, Buffer>;

/** Null: the key is deleted. */
export type Change = readonly [key: string, value: Buffer | null];

/**
 * A deterministic in-memory replacement for a node's database, whose threads would make runs irreproducible. It
 * tracks which writes were fsynced, so that a simulated power loss can drop the others.
 */
export class SimulatedDisk {
  entries: Map<string, Buffer> = new Map();
  /** Milliseconds that reading and writing usually take. */
  usualMilliseconds = 0.3;
  readonly #flushed = new Map<string, Buffer>();
  #unflushed: (readonly Change[])[] = [];

  /** Opens the database for one incarnation of the node. */
  open(life: Life): JournalDatabase {
    const wait = (): Promise<void> => pause(life, life.timeline.delay(this.usualMilliseconds));
    const delayed = <Result>(result: Result): Promise<Result> => wait().then(() => result);
    const readerOf = (entries: () => Entries): DatabaseReader => ({
      read: (request) => delayed(pageOf(entries(), request)),
      getMany: (keys) => delayed(valuesOf(entries(), keys)),
    });
    const done = (): Promise<void> => Promise.resolve();
    const database: Database = {
      ...readerOf(() => this.entries),
      bytes: 0,
      problem: null,
      write: async (batch, flush) => {
        const changes = changesOf(batch.bytes);
        await wait();
        this.write(changes, flush);
        // Readers see the write before the writer is notified.
        await wait();
      },
      snapshot: () => {
        const entries = new Map(this.entries);
        return { ...readerOf(() => entries), [Symbol.asyncDispose]: done };
      },
      limitTo: () => {},
      maintain: done,
      scrub: done,
      close: done,
    };
    return { path: "simulated", database, close: done };
  }

  /** The log position that would survive a power loss. */
  get flushedPosition(): number {
    return positionIn(this.#flushed)?.position ?? 0;
  }

  /** True while the disk has some queued messages of a snapshot, but not its end. */
  get hasPartialQueues(): boolean {
    const isQueued = (key: string): boolean => key.charCodeAt(0) === KeySpace.queued;
    return positionIn(this.entries)?.position === 0 && [...this.entries.keys()].some(isQueued);
  }

  /** A snapshot of all entries in key order, except that the position comes last. */
  pages(): StoreEntries[] {
    const last = textOf(positionKey);
    const keys = [...this.entries.keys()].filter((key) => key !== last).toSorted();
    if (this.entries.has(last)) keys.push(last);
    const all = keys.map((key) => [Buffer.from(key, "latin1"), Buffer.from(this.entries.get(key) as Buffer)] as const);
    return Array.from({ length: Math.ceil(all.length / 100) }, (_, page) => all.slice(page * 100, (page + 1) * 100));
  }

  /** The methods with which a node replaces its data by a snapshot. */
  copyTarget(): Pick<DiskStore, "position" | "isEmpty" | "beginCopy" | "fill" | "flush"> {
    const write = (changes: readonly Change[]): Promise<void> => Promise.resolve(this.write(changes, "later"));
    return {
      position: () => Promise.resolve(positionIn(this.entries)),
      isEmpty: () => Promise.resolve([...this.entries.keys()].every((key) => key.charCodeAt(0) === KeySpace.time)),
      beginCopy: (log) => {
        const start = positionEvent({ log, position: 0, lastSession: 0, lastBody: 0 });
        const sealed = Buffer.from(sealValue(positionKey, start));
        return write([...Array.from(this.entries.keys(), (key): Change => [key, null]), [textOf(positionKey), sealed]]);
      },
      fill: (page) => write(page.map(([key, value]) => [textOf(key), value])),
      flush: () => Promise.resolve(this.#flush()),
    };
  }

  write(changes: readonly Change[], flush: Flush): void {
    applyChanges(changes, this.entries);
    this.#unflushed.push(changes);
    if (flush === "now") this.#flush();
  }

  /** Simulates a power loss. A prefix of the unsynced batches may survive. */
  losePower(kept: (batches: number) => number): void {
    this.#unflushed.length = kept(this.#unflushed.length);
    this.#flush();
    this.entries = new Map(this.#flushed);
  }

  #flush(): void {
    for (const changes of this.#unflushed) applyChanges(changes, this.#flushed);
    this.#unflushed = [];
  }
}

const positionKey = Buffer.of(KeySpace.position);

function positionIn(entries: Entries): LogPosition | null {
  const value = entries.get(textOf(positionKey));
  return value === undefined ? null : positionOf(positionKey, Buffer.from(value));
}

/** Applies changes to a map. */
export function applyChanges(changes: readonly Change[], entries: Map<string, Buffer>): void {
  for (const [key, value] of changes) {
    if (value === null) entries.delete(key);
    else entries.set(key, value);
  }
}

function textOf(key: Buffer): string {
  return key.toString("latin1");
}

/** Decodes a batch. */
export function changesOf(bytes: Buffer): Change[] {
  const changes: Change[] = [];
  for (let at = 0; at < bytes.length; at = entryEnd(bytes, at)) {
    changes.push([textOf(keyAt(bytes, at)), valueLength(bytes, at) < 0 ? null : Buffer.from(valueAt(bytes, at))]);
  }
  return changes;
}

/** Reads a map like a database. */
export function valuesOf(entries: Entries, keys: readonly Buffer[]): (Buffer | null)[] {
  return keys.map((key) => entries.get(textOf(key))).map((value) => (value === undefined ? null : Buffer.from(value)));
}

/** Reads a map like a database. */
export function pageOf(entries: Entries, { gte, lt, limit, bytesMax, keysOnly = false }: ReadRequest): Page {
  const [from, to] = [textOf(gte), textOf(lt)];
  const page = new EntryList(256);
  const keys = [...entries.keys()].filter((key) => key >= from && key < to);
  for (const text of keys.toSorted()) {
    const key = Buffer.from(text, "latin1");
    if (page.count >= limit || page.length >= bytesMax) return { bytes: page.bytes, count: page.count, next: key };
    page.put(key, keysOnly ? Buffer.alloc(0) : (entries.get(text) as Buffer));
  }
  return { bytes: page.bytes, count: page.count, next: null };
}
