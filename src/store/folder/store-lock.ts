// Node.js has no file locks, so an empty SQLite database provides the lock of a store. The operating system releases
// the lock when the process ends.
import { existsSync, statSync, truncateSync } from "node:fs";
import { dirname, join } from "node:path";
import { AkasaError, isError } from "../../base/mod.ts";
import { isBusy, isNotADatabase, openSqlite } from "../engine/sqlite.ts";

/** The name of the lock in the store's directory. */
export const lockFile = "LOCK";

/**
 * Locks a store. Any number of `shared` locks can be held together.
 * @throws AkasaError `store_locked`, `file_unwritable`
 */
export function lockStore(folder: string, mode: "exclusive" | "shared"): Disposable {
  const path = join(folder, lockFile);
  // No broker has opened this copy of the store.
  if (mode === "shared" && !existsSync(path)) return { [Symbol.dispose]: () => {} };
  using cleanup = new DisposableStack();
  try {
    const database = cleanup.use(openSqlite(path, { readOnly: mode === "shared" }));
    database.exec(
      mode === "shared" ? "BEGIN; SELECT 1 FROM sqlite_schema" : "PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE",
    );
    return cleanup.move();
  } catch (error) {
    if (isBusy(error)) {
      const advice = "another process uses this data folder; stop it, or use another data_dir";
      throw new AkasaError("store_locked", `${dirname(folder)}: ${advice}`, { cause: error });
    }
    // SQLite has read the file, so no broker holds the lock. Its content has no meaning.
    if (isNotADatabase(error) && statSync(path).size > 0) {
      cleanup.dispose();
      if (mode === "shared") return { [Symbol.dispose]: () => {} };
      truncateSync(path);
      return lockStore(folder, mode);
    }
    throw new AkasaError(
      "file_unwritable",
      `${path}: the data folder cannot be locked (${isError(error) ? error.message : String(error)}); it has to be ` +
        "writable, on a file system that supports locks, which network file systems do not always do",
      { cause: error },
    );
  }
}
