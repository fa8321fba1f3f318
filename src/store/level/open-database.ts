import { ClassicLevel } from "classic-level";
import { isError, memoryFraction, AkasaError } from "../../base/mod.ts";
import { damagedStore } from "./damaged-store.ts";

/** The embedded database: ordered keys and values, both bytes. */
export type Database = ClassicLevel<Buffer, Buffer>;

const options = {
  keyEncoding: "buffer",
  valueEncoding: "buffer",
  // Compression runs on a background thread and does not delay acknowledgements. It also helps after a full disk, when
  // the log must first be rewritten as a table.
  compression: true,
  // LevelDB memory-maps whole table files, at most 64 with this minimum setting. Larger files make writes cheaper but
  // use more memory: `node bench/durable.ts` measures both.
  maxOpenFiles: 74,
  maxFileSize: 1280 * 1024,
} as const;

/**
 * Opens the database in a directory.
 * @param createIfMissing false if the directory had a database: replacing it with an empty one would be silent loss
 * @param writeBufferSize a larger buffer means fewer compactions; up to two buffers are in memory
 * @throws AkasaError `store_locked`, `store_damaged`, `file_unwritable`
 */
export async function openDatabase(
  path: string,
  createIfMissing: boolean,
  writeBufferSize: number = 16 * 1024 * 1024,
): Promise<Database> {
  const sizes = { cacheSize: memoryFraction(128, 8 * 1024 * 1024), writeBufferSize };
  const database: Database = new ClassicLevel<Buffer, Buffer>(path, { ...options, ...sizes, createIfMissing });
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

/** Returns true for the error with which LevelDB reports a table that it cannot parse. */
export function isTableError(error: unknown): boolean {
  if (!isError(error) || !("code" in error)) return false;
  // A corrupt table index can point beyond the end of its file.
  return error.code === "LEVEL_CORRUPTION" || /\.ldb: Invalid argument/.test(error.message);
}

/** Matches errors for a lock held by another process, as opposed to a file system without lock support. */
const heldLock = /temporarily unavailable|permission denied|already held|LockFile/i;

/** Returns the error for a database that cannot be opened, with the cause and the remedy. */
export function openingError(path: string, error: unknown): AkasaError {
  const cause = isError(error) && isError(error.cause) ? error.cause : error;
  const code = isError(cause) && "code" in cause ? String(cause.code) : "";
  const text = isError(cause) ? cause.message : String(cause);
  if (code === "LEVEL_LOCKED" && !heldLock.test(text)) {
    return new AkasaError(
      "file_unwritable",
      `${path}: the data folder cannot be locked (${text}); the file system has to support locks, which network file ` +
        "systems do not always do: use a data_dir on a local disk",
      { cause: error },
    );
  }
  if (code === "LEVEL_LOCKED") {
    return new AkasaError(
      "store_locked",
      `${path}: another process uses this data folder; stop it, or use another data_dir`,
      { cause: error },
    );
  }
  if (code === "LEVEL_CORRUPTION" || /does not exist|missing/i.test(text)) {
    return damagedStore(path, text, error);
  }
  return new AkasaError("file_unwritable", `${path}: the store cannot be opened (${text})`, { cause: error });
}
