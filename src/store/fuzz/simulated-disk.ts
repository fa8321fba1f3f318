import { pause } from "../../base/mod.ts";
import { BatchTarget } from "../level/batch-target.ts";
import { positionEvent } from "../events/position-event.ts";
import { ValueChecksummer } from "../level/sealed-value.ts";
import { KeySpace } from "../events/store-keys.ts";
import { type LogPosition, positionOf } from "../level/restore.ts";
import type { StoreEntries } from "../level/store-writer.ts";
import type { JournalDatabase, LevelStore } from "../level/level-store.ts";
import type { Database } from "../level/open-database.ts";
import type { Life } from "../../base/fuzz/timeline.ts";

/** Values by key. Keys are Latin-1 strings, which sort like their bytes. */
export type Entries = ReadonlyMap<string, Buffer>;

type Key = Buffer | string;

/** Null: the key is deleted. */
type Change = readonly [key: string, value: Buffer | null];

interface Range {
  readonly gt?: Key;
  readonly gte?: Key;
  readonly lt?: Key;
  readonly limit?: number;
  readonly snapshot?: { readonly entries: Entries };
}

/**
 * A deterministic in-memory replacement for a node's LevelDB, whose own threads would make runs irreproducible. It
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
    // Implements only the part of LevelDB that the store uses.
    const database = new MemoryDatabase(this, wait) as unknown as Database;
    const done = (): Promise<void> => Promise.resolve();
    return {
      database,
      target: (counts, failed) => new BatchTarget(database, counts, failed),
      size: () => Promise.resolve(0),
      guarded: (read) => read(),
      flush: () => Promise.resolve(this.#flush()),
      reopen: done,
      compact: done,
      repair: () => Promise.resolve([]),
      close: done,
    };
  }

  /** The log position that would survive a power loss. */
  get flushedPosition(): number {
    return positionIn(this.#flushed)?.position ?? 0;
  }

  /** A snapshot of all entries in key order. */
  pages(): StoreEntries[] {
    const keys = [...this.entries.keys()].toSorted();
    const all = keys.map((key) => [Buffer.from(key, "latin1"), Buffer.from(this.entries.get(key) as Buffer)] as const);
    return Array.from({ length: Math.ceil(all.length / 100) }, (_, page) => all.slice(page * 100, (page + 1) * 100));
  }

  /** The methods with which a node replaces its data by a snapshot. */
  copyTarget(): Pick<LevelStore, "position" | "isEmpty" | "beginCopy" | "fill" | "flush" | "reopen"> {
    const write = (changes: readonly Change[]): Promise<void> => Promise.resolve(this.write(changes, {}));
    return {
      position: () => Promise.resolve(positionIn(this.entries)),
      isEmpty: () => Promise.resolve([...this.entries.keys()].every((key) => key.charCodeAt(0) === KeySpace.time)),
      beginCopy: (log) => {
        const start = positionEvent({ log, position: 0, lastSession: 0, lastBody: 0 });
        const sealed = Buffer.from(new ValueChecksummer().seal(positionKey, start));
        return write([...Array.from(this.entries.keys(), (key): Change => [key, null]), [textOf(positionKey), sealed]]);
      },
      fill: (page) => write(page.map(([key, value]) => [textOf(key), value])),
      flush: () => Promise.resolve(this.#flush()),
      reopen: () => Promise.resolve(),
    };
  }

  write(changes: readonly Change[], { sync = false }: { readonly sync?: boolean }): void {
    apply(changes, this.entries);
    this.#unflushed.push(changes);
    if (sync) this.#flush();
  }

  /** Simulates a power loss. A prefix of the unsynced batches may survive. */
  losePower(kept: (batches: number) => number): void {
    this.#unflushed.length = kept(this.#unflushed.length);
    this.#flush();
    this.entries = new Map(this.#flushed);
  }

  #flush(): void {
    for (const changes of this.#unflushed) apply(changes, this.#flushed);
    this.#unflushed = [];
  }
}

const positionKey = Buffer.of(KeySpace.position);

function positionIn(entries: Entries): LogPosition | null {
  const value = entries.get(textOf(positionKey));
  return value === undefined ? null : positionOf(positionKey, Buffer.from(value));
}

function apply(changes: readonly Change[], entries: Map<string, Buffer>): void {
  for (const [key, value] of changes) {
    if (value === null) entries.delete(key);
    else entries.set(key, value);
  }
}

function textOf(key: Key): string {
  return typeof key === "string" ? key : key.toString("latin1");
}

class MemoryDatabase {
  readonly status = "open";
  readonly #disk: SimulatedDisk;
  readonly #wait: () => Promise<void>;

  constructor(disk: SimulatedDisk, wait: () => Promise<void>) {
    this.#disk = disk;
    this.#wait = wait;
  }

  async get(key: Key): Promise<Buffer | undefined> {
    return (await this.getMany([key]))[0];
  }

  async getMany(keys: readonly Key[]): Promise<(Buffer | undefined)[]> {
    const values = keys.map((key) => this.#disk.entries.get(textOf(key)));
    await this.#wait();
    return values.map((value) => (value === undefined ? undefined : Buffer.from(value)));
  }

  snapshot(): object {
    return { entries: new Map(this.#disk.entries), close: () => Promise.resolve() };
  }

  iterator(range: Range): object {
    return this.#read(range, (key, value) => [key, value]);
  }

  keys(range: Range): object {
    return this.#read(range, (key) => key);
  }

  values(range: Range): object {
    return this.#read(range, (_, value) => value);
  }

  batch(): object {
    let changes: Change[] = [];
    const put = (key: Key, value: Buffer | null): object => {
      changes.push([textOf(key), value === null ? null : Buffer.from(value)]);
      return batch;
    };
    const del = (key: Key): object => put(key, null);
    const write = async (options: { readonly sync?: boolean } = {}): Promise<void> => {
      await this.#wait();
      this.#disk.write(changes, options);
      // Readers see the write before the writer is notified.
      await this.#wait();
    };
    const clear = (): void => void (changes = []);
    const batch = { put, del, write, _put: put, _del: del, _write: write, _clear: clear };
    return batch;
  }

  #read<Item>({ gt, gte = "", lt, limit = Infinity, snapshot }: Range, itemOf: (key: Buffer, value: Buffer) => Item) {
    const [from, to] = [gt === undefined ? textOf(gte) : `${textOf(gt)}\0`, lt === undefined ? "\u0100" : textOf(lt)];
    const found: (readonly [string, Buffer])[] = [];
    for (const entry of snapshot?.entries ?? this.#disk.entries)
      if (entry[0] >= from && entry[0] < to) found.push(entry);
    const all = found.toSorted(([one], [other]) => (one < other ? -1 : 1)).slice(0, limit);
    let rest = [...all];
    const nextv = async (size: number): Promise<Item[]> => {
      const page = rest.splice(0, size);
      await this.#wait();
      return page.map(([key, value]) => itemOf(Buffer.from(key, "latin1"), Buffer.from(value)));
    };
    const seek = (target: Key): void => void (rest = all.filter(([key]) => key >= textOf(target)));
    return { nextv, seek, all: () => nextv(Infinity), close: () => Promise.resolve() };
  }
}
