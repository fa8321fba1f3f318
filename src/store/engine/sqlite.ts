// Opens SQLite databases, and translates SQLite's errors.
import type { DatabaseSync, DatabaseSyncOptions } from "node:sqlite";
import { isError } from "../../base/mod.ts";
import { damaged } from "../events/damaged.ts";

/** SQLite's primary result codes. */
const ResultCode = { generic: 1, busy: 5, corrupt: 11, full: 13, notADatabase: 26 } as const;

/** The extended result code for a WAL index that cannot grow, which is how a full disk fails an open. */
const sharedMemorySize = 4874;

/** Opens a database file, or creates it unless `readOnly` is set. */
export function openSqlite(path: string | URL, options: DatabaseSyncOptions = {}): DatabaseSync {
  // Node.js 24 warns that the module is experimental when it is loaded. An operator can do nothing about that.
  const emitWarning = Object.getOwnPropertyDescriptor(process, "emitWarning") as PropertyDescriptor;
  Object.defineProperty(process, "emitWarning", { ...emitWarning, value: () => {} });
  let sqlite;
  try {
    sqlite = process.getBuiltinModule("node:sqlite");
  } finally {
    Object.defineProperty(process, "emitWarning", emitWarning);
  }
  return new sqlite.DatabaseSync(path, options);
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
