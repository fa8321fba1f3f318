// Node.js has no file locks, so an empty SQLite database provides the lock of a store. The operating system releases
// the lock when the process ends.
//
// A POSIX lock also ends when its process closes any descriptor of the file, as an embedding program does that copies
// its data directory. A broker therefore renews the lock every second. On Linux, it also listens on an abstract socket
// that is named after the file, which closes that gap for all processes in its network namespace.
import { once } from "node:events";
import { existsSync, statSync, truncateSync, utimesSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { dirname, join } from "node:path";
import type { DatabaseSync } from "node:sqlite";
import { AkasaError, errorDetail, systemCode } from "../../../foundation/base/mod.ts";
import { isBusy, isNotADatabase, openSqlite } from "../engine/sqlite.ts";

/** The name of the lock in the store's directory. */
export const lockFile = "LOCK";

/** A process that only tries to get the lock can make one renewal fail. */
const failedRenewalsMax = 1;

/** A lock that is held until it is disposed. */
export interface StoreLock extends Disposable {
  /** Takes an exclusive lock again. Returns why the store must not be written now, or null. */
  renew(): Error | null;
}

const noLock: StoreLock = { renew: () => null, [Symbol.dispose]: () => {} };

/**
 * Locks a store. Any number of `shared` locks can be held together.
 * @throws AkasaError `store_locked`, `file_unwritable`
 */
export async function lockStore(folder: string, mode: "exclusive" | "shared"): Promise<StoreLock> {
  const path = join(folder, lockFile);
  // No broker has opened this copy of the store.
  if (mode === "shared" && !existsSync(path)) return noLock;
  using cleanup = new DisposableStack();
  try {
    if (!existsSync(path)) writeFileSync(path, "", { flag: "a" });
    // The open file keeps its inode number, and so the name of the socket, from being reused.
    const database = cleanup.use(openSqlite(path, { readOnly: mode === "shared" }));
    if (process.platform === "linux") {
      const { dev, ino } = statSync(path, { bigint: true });
      const name = `\0akasa-store-${dev}-${ino}`;
      if (mode === "shared" ? await isListening(name) : !(await listen(name, cleanup))) throw locked(folder);
    }
    database.exec(
      mode === "shared" ? "BEGIN; SELECT 1 FROM sqlite_schema" : "PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE",
    );
    const renew = mode === "shared" ? () => null : renewalOf(database, path);
    const held = cleanup.move();
    return { renew, [Symbol.dispose]: () => held.dispose() };
  } catch (error) {
    if (error instanceof AkasaError) throw error;
    if (isBusy(error)) throw locked(folder, error);
    // SQLite has read the file, so no broker holds the lock. Its content has no meaning.
    if (isNotADatabase(error) && statSync(path).size > 0) {
      cleanup.dispose();
      if (mode === "shared") return noLock;
      truncateSync(path);
      return await lockStore(folder, mode);
    }
    throw unlockable(path, error);
  }
}

/** Returns the error for a lock that fails although no process holds it. */
export function unlockable(path: string, cause: unknown): AkasaError {
  const advice = "writable, on a file system that supports locks, which network file systems do not always do";
  const problem = `the data folder cannot be locked (${errorDetail(cause)}); it has to be ${advice}`;
  return new AkasaError("file_unwritable", `${path}: ${problem}`, { cause });
}

/** Returns the error for a lock that another process holds. */
export function locked(folder: string, cause?: unknown): AkasaError {
  const advice = "another process uses this data folder; stop it, or use another data_dir";
  return new AkasaError("store_locked", `${dirname(folder)}: ${advice}`, { cause });
}

/** Each broker changes the file's modification time, which tells an earlier holder to test its lock. */
function renewalOf(database: DatabaseSync, path: string): StoreLock["renew"] {
  const select = database.prepare("SELECT count(*) FROM sqlite_schema");
  try {
    const { atime, mtimeMs } = statSync(path);
    // Backwards, because the newest file tells a cluster recovery when the data last changed.
    utimesSync(path, atime, Math.abs(mtimeMs / 1000 - 2));
  } catch {
    // Only the file's owner may do this.
  }
  const held = statSync(path);
  let modified = held.mtimeMs;
  let query: Iterator<unknown> | null = null;
  let failures = 0;
  const taken = new Error("another process has taken the data folder; stop both processes, and start one");
  const gone = new Error(`${path} was deleted, moved or replaced; move the data folder back, or restart the broker`);
  return () => {
    if (failures > failedRenewalsMax) return taken;
    try {
      const file = statSync(path, { throwIfNoEntry: false });
      // Writes to the open log would still succeed, but no restart would find them.
      if (file?.ino !== held.ino) return gone;
      const { mtimeMs } = file;
      query?.return?.();
      // An unfinished query keeps a shared lock between the two transactions, so no broker can start meanwhile.
      // SQLite reports a conflict only without that lock.
      if (mtimeMs === modified) (query = select.iterate()).next();
      if (database.isTransaction) database.exec("ROLLBACK");
      database.exec("BEGIN EXCLUSIVE");
      [modified, failures] = [mtimeMs, 0];
    } catch (error) {
      if (isBusy(error)) failures++;
    }
    return failures > failedRenewalsMax ? taken : null;
  };
}

/** Returns false if the name is taken. A sandbox may forbid the socket, which leaves only the file lock. */
async function listen(name: string, cleanup: DisposableStack): Promise<boolean> {
  const server = createServer((socket) => socket.destroy()).unref();
  cleanup.defer(() => void server.close());
  try {
    // A connection that cannot be accepted has still seen the lock.
    await once(server.on("error", () => {}).listen({ path: name, exclusive: true }), "listening");
    return true;
  } catch (error) {
    return systemCode(error) !== "EADDRINUSE";
  }
}

async function isListening(name: string): Promise<boolean> {
  try {
    const socket = connect(name);
    await once(socket, "connect");
    socket.destroy();
    return true;
  } catch (error) {
    return systemCode(error) === "EAGAIN";
  }
}
