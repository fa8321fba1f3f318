import { open, readdir, stat, truncate } from "node:fs/promises";
import { join } from "node:path";
import { AkasaError, withoutSystemEntries } from "../../base/mod.ts";
import { movePosition, positionEvent } from "../events/position-event.ts";
import { KeySpace } from "../events/store-keys.ts";
import { type BatchCounts, BatchTarget } from "./batch-target.ts";
import { clearRange } from "./clear-range.ts";
import { checkFreeSpace } from "./copy-data-folder.ts";
import { damagedStore } from "./damaged-store.ts";
import { codeOf, prepareDataFolder, writeFormat } from "./data-folder.ts";
import { DiskReserve, isOutOfSpace } from "./disk-reserve.ts";
import { checkDatabase, type InterruptedWrite } from "./files/check-database.ts";
import { findManifest, tableNumber } from "./files/live-files.ts";
import type { RepairedTable } from "./files/repair-tables.ts";
import { migrate } from "./migrate.ts";
import { type Database, openDatabase } from "./open-database.ts";
import { type LogPosition, positionOf } from "./restore.ts";
import { openValue, ValueChecksummer } from "./sealed-value.ts";
import { removeTemporaryCopies, type TemporaryCopy, temporaryCopy } from "./temporary-copy.ts";

/** A point-in-time view of a database, for reading only. */
export interface DatabaseCopy {
  readonly database: Database;
  /** Never rejects. */
  close(): Promise<void>;
}

/** A copy only converts its logs to tables, so a small buffer is enough. */
const copyBufferBytes = 4 * 1024 * 1024;

/** A database that a journal writes to. */
export interface JournalDatabase {
  readonly database: Database;
  /** Returns a write batch as an event target. `failed` is the attempt to retry. */
  target(counts: BatchCounts, failed: BatchTarget | null): BatchTarget;
  /** Closes and reopens the database. */
  reopen(): Promise<void>;
  /** Bytes of the database's files. */
  size(): Promise<number>;
  /** Fsyncs earlier unsynced writes: in all log files (the default), or in all but the current one. */
  flush?(logs?: "all" | "older"): Promise<void>;
  /** Reserves disk space for the next startup. */
  keepReserve?(): Promise<void>;
  /** Compacts the database to reclaim the space of deleted keys. Rejects on a disk error or if it is closed. */
  compact(): Promise<void>;
  /** Discards the corrupt stream data in the tables that begin in or before a key space. Reads all these tables. */
  repair(lastSpace: KeySpace): Promise<readonly RepairedTable[]>;
  /**
   * Opens a hard-linked copy for a long read. While an iterator or snapshot is open, a compaction keeps old versions
   * of a key and may split them between two tables. LevelDB 1.20 can later move only the newer version to the next
   * level, which restores the old value. Nothing writes to the copy, so it has no such versions.
   */
  openCopy?(): Promise<DatabaseCopy>;
  /** Runs a read, and reports its errors as corruption with the data directory's path. */
  guarded<T>(read: () => Promise<T>): Promise<T>;
  close(): Promise<void>;
}

/** Options of {@link LevelStore.open}. */
export interface LevelStoreOptions {
  /** Called for a torn write from the previous run, which is ignored. */
  readonly onInterrupted?: (write: InterruptedWrite) => void;
  /** True for a command that only reads. If a table needs a repair, the store continues on a temporary copy. */
  readonly repairsOnCopy?: boolean;
}

interface OpenedStore {
  readonly database: Database;
  readonly reserve: DiskReserve;
  readonly repairsOnCopy: boolean;
}

/** The LevelDB database in a data directory. */
export class LevelStore implements JournalDatabase {
  readonly #path: string;
  readonly #folder: string;
  readonly #reserve: DiskReserve;
  #database: Database;
  readonly #repairsOnCopy: boolean;
  /** The copy with the repaired tables; resolves to null if it cannot be made. Null before the first repair. */
  #repairCopy: Promise<TemporaryCopy | null> | null = null;
  /** The database of the data directory while the store runs on the copy. It stays open to hold the lock. */
  #original: Database | null = null;

  /** The copies from {@link openCopy} that have not been removed yet. */
  readonly #copies = new Set<Promise<DatabaseCopy>>();
  #isClosed = false;

  /** By number: the tables that were complete at the first measurement. Their sizes never change. */
  #tableSizes: ReadonlyMap<number, number> | null = null;

  private constructor(path: string, folder: string, opened: OpenedStore) {
    this.#path = path;
    this.#folder = folder;
    this.#database = opened.database;
    this.#reserve = opened.reserve;
    this.#repairsOnCopy = opened.repairsOnCopy;
  }

  /**
   * @throws AkasaError `store_locked`, `store_damaged`, `store_too_new`, `store_too_old`, `file_unwritable`,
   *   `file_unreadable`
   */
  static async open(path: string, options: LevelStoreOptions = {}): Promise<LevelStore> {
    const { onInterrupted = () => {}, repairsOnCopy = false } = options;
    const { database: folder, isNew, version } = await prepareDataFolder(path);
    for (const { truncateTo, ...write } of isNew ? [] : await checkDatabase(folder)) {
      if (truncateTo !== undefined) await truncate(write.file, truncateTo);
      onInterrupted(write);
    }
    const reserve = new DiskReserve(path, folder);
    const openAll = async (): Promise<Database> => {
      const database = await openDatabase(folder, isNew, await reserve.writeBufferBytes());
      try {
        if (isNew) await writeFormat(path);
        else await migrate({ path, database, version, noteVersion: (now) => writeFormat(path, now) });
        return database;
      } catch (error) {
        await database.close();
        throw error;
      }
    };
    try {
      const database = await openAll().catch(async (error: unknown) => {
        const released = isOutOfSpace(error) ? await reserve.release() : null;
        if (released === null) throw error;
        try {
          return await openAll();
        } finally {
          await reserve.restore(released);
        }
      });
      await removeTemporaryCopies(path);
      await reserve.keep();
      return new LevelStore(path, folder, { database, reserve, repairsOnCopy });
    } catch (error) {
      throw isOutOfSpace(error) && !isNew ? fullDisk(path, await reserve.needed(), error) : error;
    }
  }

  get database(): Database {
    return this.#database;
  }

  /** Returns true if the store has no data. The time record does not count. */
  async isEmpty(): Promise<boolean> {
    const keys = await this.#database.keys({ limit: 2 }).all();
    return keys.every(([space]) => space === KeySpace.time);
  }

  /**
   * Returns the applied position in the replicated log, or null if the store is not a replica.
   * @throws AkasaError `store_damaged`
   */
  async position(): Promise<LogPosition | null> {
    const key = Buffer.of(KeySpace.position);
    const value = await this.#database.get(key);
    return value === undefined ? null : positionOf(key, value);
  }

  /**
   * Clears the store before {@link fill} copies another store's entries. The position stays 0 until the last entry
   * arrives, so an interrupted copy starts over.
   */
  async beginCopy(log: bigint): Promise<void> {
    const key = Buffer.of(KeySpace.position);
    const value = positionEvent({ log, position: 0, lastSession: 0, lastBody: 0 });
    // Clearing is not atomic, and data without a position would be taken for the data of a standalone broker.
    await this.#database.put(key, new ValueChecksummer().seal(key, value));
    await this.flush();
    await clearRange(this.#database, { lt: key });
    await clearRange(this.#database, { gt: key });
  }

  /**
   * Attaches the store to another replicated log, whose records apply on top of the current data.
   * @throws AkasaError `store_damaged`
   */
  async moveTo(to: LogPosition): Promise<void> {
    const key = Buffer.of(KeySpace.position);
    const stored = await this.#database.get(key);
    if (stored === undefined) throw new Error("the store is not a replica of any log");
    const value = Buffer.from(openValue(key, stored));
    movePosition(value, to);
    await this.#database.put(key, new ValueChecksummer().seal(key, value));
    await this.flush();
  }

  /** Turns the store of a standalone broker into a replica of a log, whose records apply on top of the current data. */
  async attachTo(to: LogPosition): Promise<void> {
    const key = Buffer.of(KeySpace.position);
    // A scan finds the largest session and body numbers in the data.
    const value = positionEvent({ ...to, lastSession: 0, lastBody: 0 });
    await this.#database.put(key, new ValueChecksummer().seal(key, value));
    await this.flush();
  }

  /** Writes entries copied from another store, in order. */
  async fill(entries: readonly (readonly [key: Buffer, value: Buffer])[]): Promise<void> {
    // The position marks the copy as complete, so it must not survive a power loss without the earlier entries.
    if (entries.some(([key]) => key[0] === KeySpace.position)) await this.flush();
    const batch = this.#database.batch();
    for (const [key, value] of entries) batch.put(key, value);
    await batch.write();
  }

  target(counts: BatchCounts, failed: BatchTarget | null): BatchTarget {
    return new BatchTarget(this.#database, counts, failed);
  }

  async reopen(): Promise<void> {
    // Keep the database open, and so readable, unless reopening can succeed.
    const isOpen = this.#database.status === "open";
    if (isOpen && !(await this.#reserve.hasSpace())) throw new Error("No space left on device to reopen the store");
    const copy = await this.#repairCopy;
    if (copy !== null) this.#original ??= this.#database;
    if (this.#database !== this.#original) await this.#database.close();
    this.#database = await openDatabase(copy?.folder ?? this.#folder, false, await this.#reserve.writeBufferBytes());
  }

  async flush(logs: "all" | "older" = "all"): Promise<void> {
    const names = withoutSystemEntries(await readdir(this.#folder)).filter((name) => name.endsWith(".log"));
    names.sort((one, other) => Number.parseInt(one, 10) - Number.parseInt(other, 10));
    for (const name of logs === "all" ? names : names.slice(0, -1)) {
      const file = await open(join(this.#folder, name), "r+").catch((error: unknown) => {
        // The log was deleted, so its data is in tables, which are already fsynced.
        if (codeOf(error) === "ENOENT") return null;
        throw error;
      });
      if (file === null) continue;
      try {
        await file.datasync();
      } finally {
        await file.close();
      }
    }
  }

  keepReserve(): Promise<void> {
    return this.#reserve.keep();
  }

  async size(): Promise<number> {
    // A stream can have thousands of tables. Reading the size of each would make the start time grow with the stream.
    this.#tableSizes ??= (await findManifest(this.#folder).catch(() => null))?.manifest.sizes ?? new Map();
    let bytes = 0;
    for (const name of await readdir(this.#folder).catch(() => [])) {
      // A file may be deleted during the scan.
      bytes +=
        this.#tableSizes.get(tableNumber(name)) ?? (await stat(join(this.#folder, name)).catch(() => null))?.size ?? 0;
    }
    return bytes;
  }

  async compact(): Promise<void> {
    // The blocks of streams can be far larger than everything else, and are compacted by their own retention.
    const [first, last] = [Buffer.of(0), Buffer.of(KeySpace.blockIndex)];
    // LevelDB rewrites a file only together with overlapping files from the level above. So flush the memtable, then
    // delete two nonexistent keys to create a file that spans all keys.
    await this.#database.compactRange(last, last);
    await this.#database.batch().del(first).del(last).write();
    await this.#database.compactRange(first, last);
  }

  async repair(lastSpace: KeySpace): Promise<readonly RepairedTable[]> {
    const { repairTables } = await import("./files/repair-tables.ts");
    if (!this.#repairsOnCopy) return repairTables(this.#folder, lastSpace);
    // Without a copy, the reads that need the corrupt table keep failing.
    const copy = await (this.#repairCopy ??= temporaryCopy(this.#path).catch(() => null));
    const tables = copy === null ? [] : await repairTables(copy.folder, lastSpace);
    return tables.map(({ file }) => ({ file, needsReopen: true }));
  }

  openCopy(): Promise<DatabaseCopy> {
    const opening = this.#openCopy(() => this.#copies.delete(opening));
    this.#copies.add(opening);
    opening.catch(() => this.#copies.delete(opening));
    return opening;
  }

  async #openCopy(onRemoved: () => void): Promise<DatabaseCopy> {
    if (this.#isClosed) throw new Error("the store is closed");
    // The logs are copied and converted to tables, and must leave space for the store's own writes.
    await checkFreeSpace(this.#path, 3 * (await this.#reserve.needed()));
    const copy = await temporaryCopy(this.#path);
    const database = await openDatabase(copy.folder, false, copyBufferBytes).catch(async (error: unknown) => {
      await copy.remove();
      throw error;
    });
    const remove = async (): Promise<void> => {
      await database.close().catch(() => {
        // The copy has no data of its own.
      });
      await copy.remove();
      onRemoved();
    };
    let removing: Promise<void> | null = null;
    return { database, close: () => (removing ??= remove()) };
  }

  async guarded<T>(read: () => Promise<T>): Promise<T> {
    try {
      return await read();
    } catch (error) {
      throw damagedStore(this.#path, error instanceof Error ? error.message : String(error), error);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    // The next process that gets the lock removes all copies.
    await Promise.allSettled(Array.from(this.#copies, async (copy) => (await copy).close()));
    await this.#database.close();
    await (await this.#repairCopy)?.remove();
    await this.#original?.close();
  }
}

/** The reserve can be missing: older versions kept none, and a released reserve needs free space to be recreated. */
function fullDisk(path: string, bytes: number, cause: unknown): AkasaError {
  const megabytes = Math.ceil((bytes * 1.25) / 1e5) / 10;
  return new AkasaError(
    "file_unwritable",
    `${path}: the disk is full, and opening the store needs up to ${megabytes} MB. Free some space and restart. ` +
      "No stored data is lost",
    { cause },
  );
}
