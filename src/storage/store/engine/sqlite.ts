// Opens SQLite databases, and translates SQLite's errors.
import { createReadStream, existsSync, statSync } from "node:fs";
import type { DatabaseSync, DatabaseSyncOptions } from "node:sqlite";
import { pathToFileURL } from "node:url";
import { toNamespacedPath } from "node:path";
import { isError, withoutWarnings } from "../../../foundation/base/mod.ts";
import { damaged } from "../events/damaged.ts";

/** SQLite's primary result codes. */
const ResultCode = { generic: 1, busy: 5, corrupt: 11, full: 13, notADatabase: 26 } as const;

/** The extended result code for a WAL index that cannot grow, which is how a full disk fails an open. */
const sharedMemorySize = 4874;

/** Opens a database file, or creates it unless `readOnly` is set. */
export function openSqlite(path: string, options: DatabaseSyncOptions = {}): DatabaseSync {
  // Node.js 24 warns that the module is experimental when it is loaded.
  const sqlite = withoutWarnings(() => process.getBuiltinModule("node:sqlite"));
  // Unlike `node:fs`, SQLite does not add the prefix that lifts the limit of 260 characters on Windows.
  const isLong = path.length > 240 && !path.startsWith("file:");
  return new sqlite.DatabaseSync(isLong ? toNamespacedPath(path) : path, options);
}

/**
 * How a checkpoint is opened.
 * * `write`: by its broker.
 * * `snapshot`: for reading, in the process of its broker.
 * * `stopped`: for reading, under a lock that keeps brokers away. Needs no free space.
 */
export type CheckpointAccess = "write" | "snapshot" | "stopped";

/**
 * Opens a checkpoint with the index of its write-ahead log in memory. By default, SQLite maps that index from a `-shm`
 * file. Some file systems cannot do that, and on a full copy-on-write file system a write to it raises SIGBUS.
 */
export function openCheckpoint(path: string, access: CheckpointAccess): DatabaseSync {
  const open = (query: string): DatabaseSync =>
    openSqlite(sqliteUri(pathToFileURL(path), query), { readOnly: access !== "write" });
  if (access === "stopped" && !statSync(`${path}-wal`, { throwIfNoEntry: false })?.size) return open("immutable=1");
  if (process.platform === "win32") return openSqlite(path, { readOnly: access !== "write" });
  // The connections of one process share the index.
  if (access !== "stopped") return open("vfs=unix-excl");
  // A read-only file cannot be locked exclusively, so this connection takes no locks.
  const database = open("vfs=unix-none");
  database.exec("PRAGMA locking_mode = EXCLUSIVE");
  return database;
}

/** SQLite rejects a URI with a host, so the server of a UNC path becomes a part of the URI's path. */
export function sqliteUri({ host, pathname }: URL, query: string): string {
  return `file://${host === "" ? "" : `//${host}`}${pathname}?${query}`;
}

/** Returns true if a statement has met a corrupt or unreadable page. */
export function isCorruptPage(error: unknown): boolean {
  return (resultCodeOf(error) & 0xff) === ResultCode.corrupt;
}

/** SQLite reports an I/O error as a corrupt page. Reads a database's files, and rejects if the disk fails. */
export async function checkReadable(path: string, signal?: AbortSignal): Promise<void> {
  for (const file of [path, `${path}-wal`].filter(existsSync))
    for await (const _ of createReadStream(file, { signal }));
}

/** Returns true if another connection holds the lock that a statement needed. */
export function isBusy(error: unknown): boolean {
  return (resultCodeOf(error) & 0xff) === ResultCode.busy;
}

/** Returns true if a file does not begin like a database. */
export function isNotADatabase(error: unknown): boolean {
  return resultCodeOf(error) === ResultCode.notADatabase;
}

/** Returns corruption as an AkasaError `store_damaged`, and a full disk with the code `ENOSPC`. */
export function translated(error: unknown): unknown {
  const code = resultCodeOf(error);
  if (code === ResultCode.full || code === sharedMemorySize) {
    return Object.assign(new Error("no space left on device", { cause: error }), { code: "ENOSPC" });
  }
  const primary = code & 0xff;
  // Our statements are fixed, so a generic error such as a missing table means that the schema is corrupt.
  const isCorrupt =
    primary === ResultCode.corrupt || primary === ResultCode.notADatabase || code === ResultCode.generic;
  return isCorrupt ? damaged(`the checkpoint database is corrupt: ${(error as Error).message}`, error) : error;
}

function resultCodeOf(error: unknown): number {
  return isError(error) && "errcode" in error && typeof error.errcode === "number" ? error.errcode : 0;
}

/** The page size of every checkpoint. */
export const pageBytes = 4096;
