// Reads a data directory without changing it, for inspect, export and backups. A view is a read transaction of the
// checkpoint, with the log replayed in memory. Writes only change that memory.
import { statSync } from "node:fs";
import { access, constants, copyFile, link, mkdir, mkdtemp, readdir, rm, stat, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { AkasaError, nextTurn } from "../../base/mod.ts";
import { beginReading, checkpointFile, type ReadTransaction } from "../engine/checkpoint-database.ts";
import type { Database, DatabaseReader } from "../engine/database.ts";
import { decodeValues, encodeKeys } from "../engine/entries.ts";
import { FolderLogFiles } from "../engine/folder-disk.ts";
import { readLog } from "../engine/log-records.ts";
import { Overlay } from "../engine/overlay.ts";
import { RecentChanges } from "../engine/recent-changes.ts";
import type { OnCorrupt } from "../engine/runs.ts";
import { segmentName } from "../engine/segment-files.ts";
import { translated } from "../engine/sqlite.ts";
import { damaged } from "../events/damaged.ts";
import { formatVersion } from "../events/event-type.ts";
import type { JournalDatabase } from "../writer/journal-database.ts";
import { checkFreeSpace, codeOf, levelFolder, prepareDataFolder, storeFolder } from "./data-folder.ts";
import { corruptionReporter, DiskStore, type DiskStoreOptions, openingError } from "./disk-store.ts";
import { lockStore } from "./store-lock.ts";

/** An attempt on a running broker fails only if a checkpoint finishes during the same few milliseconds. */
const attemptsMax = 100;

/** A checkpoint and the log that continues it. */
interface Contents {
  readonly transaction: ReadTransaction;
  readonly table: RecentChanges;
  /** Size on disk. */
  readonly bytes: number;
  /** See {@link StoreView.omittedMessages}. */
  readonly omitted: { messages: number; readonly runs: Buffer[] };
}

/** A data directory at one point in time. */
export class StoreView implements AsyncDisposable {
  readonly path: string;
  readonly #contents: Contents;
  readonly #database: Database;
  readonly #resources: AsyncDisposableStack;

  private constructor(path: string, contents: Contents, resources: AsyncDisposableStack) {
    this.path = path;
    this.#contents = contents;
    this.#database = databaseOf(contents);
    this.#resources = resources;
  }

  /**
   * Opens the data directory of a stopped broker. An older storage format is migrated in a temporary copy.
   * @param temporaryFolder where that copy is made
   * @throws AkasaError like {@link DiskStore.open}
   */
  static async ofStopped(
    path: string,
    options: DiskStoreOptions = {},
    temporaryFolder: string = tmpdir(),
  ): Promise<StoreView> {
    await using resources = new AsyncDisposableStack();
    try {
      if ((await prepareDataFolder(path)) !== formatVersion) {
        const parent = await mkdtemp(join(temporaryFolder, "akasa-upgrade-"));
        resources.defer(() => rm(parent, { recursive: true, force: true }));
        const copy = join(parent, "data");
        await (await import("../leveldb/copy-data-folder.ts")).copyDataFolder(path, copy);
        await shareLock(path, copy);
        const store = await DiskStore.open(copy, options).catch((error: unknown) => {
          if (!(error instanceof AkasaError)) throw error;
          throw new AkasaError(error.code, error.message.replaceAll(copy, path), { cause: error });
        });
        await store.close();
        const view = resources.use(await StoreView.ofStopped(copy, options));
        return new StoreView(path, view.#contents, resources.move());
      }
      const folder = join(path, storeFolder);
      resources.use(lockStore(folder, "shared"));
      const contents = await readContents(
        path,
        { ...options, segmentsFolder: folder, isStopped: true },
        async () => {},
      );
      resources.defer(() => contents.transaction.close());
      return new StoreView(path, contents, resources.move());
    } catch (error) {
      throw openingError(path, error);
    }
  }

  /**
   * Opens the data directory of a running broker.
   * @param segmentsFolder a path that does not exist yet. It gets hard links that keep the segments of streams from
   *   being deleted, and the caller removes it.
   * @throws AkasaError `file_unwritable`, `store_damaged`
   */
  static async ofRunning(path: string, segmentsFolder: string, options: DiskStoreOptions = {}): Promise<StoreView> {
    const kept = new Map<string, "linked" | number>();
    const keep = (end: number): Promise<void> => keepSegments(join(path, storeFolder), segmentsFolder, end, kept);
    try {
      await mkdir(segmentsFolder, { mode: 0o700 });
      for (let attempt = 1; ; attempt++) {
        try {
          // The end of the log is usually incomplete, because the broker is writing it.
          const reading = { ...options, onInterrupted: () => {}, segmentsFolder, isStopped: false };
          const contents = await readContents(path, reading, keep);
          const resources = new AsyncDisposableStack();
          resources.defer(() => contents.transaction.close());
          return new StoreView(path, contents, resources);
        } catch (error) {
          const isMoved = error instanceof AkasaError && codeOf(error.cause) === "ENOENT";
          if (!isMoved || attempt === attemptsMax) throw error;
        }
      }
    } catch (error) {
      throw openingError(path, error);
    }
  }

  /** The number of corrupt messages found so far that no reader can report, because their keys are lost too. */
  get omittedMessages(): number {
    return this.#contents.omitted.messages;
  }

  /** The last keys of the runs found so far that have lost entries together with their keys. */
  get incompleteRuns(): readonly Buffer[] {
    return this.#contents.omitted.runs;
  }

  /** Returns the view for a journal. Closing the result leaves the view open, with the journal's changes. */
  borrow(): JournalDatabase {
    return { path: this.path, database: this.#database, close: () => Promise.resolve() };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}

/** Keeps a copy of an older format from being opened while a broker still accepts messages into the original. */
async function shareLock(original: string, copy: string): Promise<void> {
  const lock = join(levelFolder, "LOCK");
  const isLockable = await access(join(original, lock), constants.W_OK).then(
    () => true,
    () => false,
  );
  if (isLockable && process.platform !== "win32") await symlink(resolve(original, lock), join(copy, lock));
}

/** @param keep keeps the segments. The log is read afterwards, so it has the deletion of any segment that is gone */
async function readContents(
  path: string,
  options: DiskStoreOptions & { readonly segmentsFolder: string; readonly isStopped: boolean },
  keep: (nextSegment: number) => Promise<void>,
): Promise<Contents> {
  const { segmentsFolder, isStopped, onInterrupted } = options;
  const folder = join(path, storeFolder);
  const file = join(folder, checkpointFile);
  if (statSync(file, { throwIfNoEntry: false }) === undefined) throw damaged(`${checkpointFile} is missing`);
  const url = pathToFileURL(file);
  // SQLite then creates no files, so a read-only directory can be read too.
  if (isStopped && !statSync(`${file}-wal`, { throwIfNoEntry: false })?.size) url.search = "immutable=1";
  const omitted: Contents["omitted"] = { messages: 0, runs: [] };
  const report = corruptionReporter(path, { ...options, onCorrupt: (messages) => (omitted.messages += messages) });
  const onCorrupt: OnCorrupt = (key, parts) => {
    if (parts > 0 && !omitted.runs.some((known) => known.equals(key))) omitted.runs.push(key);
    report(key, parts);
  };
  const transaction = beginReading(url, { segmentsFolder, onCorrupt });
  try {
    const { reader, header } = transaction;
    reader.checkCounts(header);
    await keep(header.nextSegment);
    const table = new RecentChanges();
    const { interrupted, sizes } = await readLog(new FolderLogFiles(folder), header.firstLog, (batch) =>
      table.apply(batch),
    );
    if (interrupted !== null) onInterrupted?.(interrupted);
    const bytes = [...sizes.values()].reduce((sum, size) => sum + size, statSync(file).size + header.segmentBytes);
    return { transaction, table, bytes, omitted };
  } catch (error) {
    transaction.close();
    throw translated(error);
  }
}

/**
 * Links the segments before a number into a directory, or copies them on a file system without hard links.
 * @param kept the segments of earlier calls; for a copy, its size
 */
async function keepSegments(
  from: string,
  to: string,
  end: number,
  kept: Map<string, "linked" | number>,
): Promise<void> {
  const names = (await readdir(from)).filter((name) => Number(segmentName.exec(name)?.[1] ?? end) < end);
  const unlinked: string[] = [];
  for (const name of names.filter((each) => kept.get(each) !== "linked")) {
    // Windows cannot delete a file while another name of it is open.
    const linking = process.platform === "win32" ? Promise.reject(new Error()) : link(join(from, name), join(to, name));
    await linking.then(
      () => kept.set(name, "linked"),
      (error: unknown) => codeOf(error) === "ENOENT" || unlinked.push(name),
    );
  }
  const sizes = new Map<string, number>();
  for (const name of unlinked) {
    const size = (await stat(join(from, name)).catch(() => null))?.size;
    if (size !== undefined && size !== kept.get(name)) sizes.set(name, size);
  }
  await checkFreeSpace(
    to,
    [...sizes.values()].reduce((sum, size) => sum + size, 0),
  );
  for (const [name, size] of sizes) {
    await copyFile(join(from, name), join(to, name), constants.COPYFILE_FICLONE).catch((error: unknown) => {
      if (codeOf(error) !== "ENOENT") throw error;
    });
    kept.set(name, size);
  }
}

function databaseOf({ transaction: { reader }, table, bytes }: Contents): Database {
  const later = async <Result>(read: () => Result): Promise<Result> => {
    await nextTurn();
    try {
      return read();
    } catch (error) {
      throw translated(error);
    }
  };
  const readerOf = (changes: RecentChanges): DatabaseReader => {
    const checkpoint: DatabaseReader = {
      read: (request) => later(() => reader.read(request)),
      getMany: (keys) => later(() => decodeValues(reader.getMany(encodeKeys(keys)))),
    };
    const overlay = new Overlay(checkpoint, { tables: [changes], generation: 0 });
    return { read: (request) => overlay.read(request), getMany: (keys) => overlay.getMany(keys) };
  };
  const done = (): Promise<void> => Promise.resolve();
  return {
    ...readerOf(table),
    bytes,
    problem: null,
    write: (batch) => later(() => table.apply(batch.bytes)),
    snapshot: () => ({ ...readerOf(table.clone()), [Symbol.asyncDispose]: done }),
    limitTo: () => {},
    maintain: done,
    scrub: done,
    close: done,
  };
}
