import { ClassicLevel } from "classic-level";
import { AkasaError, errorDetail, isError, systemCode } from "../../../foundation/base/mod.ts";
import { damagedStore } from "../events/damaged-store.ts";
import { locked, unlockable } from "../folder/store-lock.ts";

/** The database of formats 1 to 3. */
export type LevelDatabase = ClassicLevel<Buffer, Buffer>;

const options = {
  keyEncoding: "buffer",
  valueEncoding: "buffer",
  // LevelDB memory-maps whole table files, at most 64 with this minimum setting.
  maxOpenFiles: 74,
  maxFileSize: 1280 * 1024,
  cacheSize: 1024 * 1024,
  // Replacing a missing database with an empty database would be silent loss.
  createIfMissing: false,
} as const;

/**
 * Opens the database in a directory.
 * @throws AkasaError `store_locked`, `store_damaged`, `file_unwritable`
 */
export async function openDatabase(path: string): Promise<LevelDatabase> {
  const database: LevelDatabase = new ClassicLevel<Buffer, Buffer>(path, options);
  try {
    await database.open();
    return database;
  } catch (error) {
    await database.close().catch(() => {
      // The database was never open, so nothing can be lost.
    });
    throw openingError(path, error);
  }
}

/** Matches errors for a lock held by another process, as opposed to a file system without lock support. */
const heldLock = /temporarily unavailable|permission denied|already held|LockFile/i;

/** Returns the error for a database that cannot be opened, with the cause and the remedy. */
function openingError(path: string, error: unknown): AkasaError {
  const cause = isError(error) && isError(error.cause) ? error.cause : error;
  const code = systemCode(cause);
  const text = errorDetail(cause);
  if (code === "LEVEL_LOCKED") return heldLock.test(text) ? locked(path, error) : unlockable(path, cause);
  if (code === "LEVEL_CORRUPTION" || /does not exist|missing/i.test(text)) {
    return damagedStore(path, text, error);
  }
  return new AkasaError("file_unwritable", `${path}: the store cannot be opened (${text})`, { cause: error });
}
