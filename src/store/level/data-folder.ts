import { mkdir, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { isError, systemReason, AkasaError, withoutSystemEntries } from "../../base/mod.ts";
import { formatVersion } from "../events/event-type.ts";

/** One-line text file with the storage format version of a data directory. */
export const formatFile = "FORMAT";
const newFormatFile = "FORMAT.new";
const formatLine = /^akasa data folder, format (\d+)\n?$/;

/** The subdirectory that contains the database. */
export const databaseFolder = "db";

/** A data directory that can be opened as a store. */
export interface DataFolder {
  /** Path of the database directory. */
  readonly database: string;
  /** True if the directory has no data yet. */
  readonly isNew: boolean;
  /** Storage format version. */
  readonly version: number;
}

/**
 * Validates a data directory, or creates it if it does not exist.
 * @throws AkasaError `store_too_new`, `file_unwritable`, `file_unreadable`, or `store_damaged` if the directory is not
 * Akasa's or its FORMAT file is invalid
 */
export async function prepareDataFolder(path: string): Promise<DataFolder> {
  const database = join(path, databaseFolder);
  const version = await readVersion(path);
  if (version !== null) {
    if (version > formatVersion) {
      throw new AkasaError(
        "store_too_new",
        `${path}: the data was written by a newer version of Akasa (format ${version}, this version reads up to ` +
          `${formatVersion}); start that version, or use another data_dir`,
      );
    }
    return { database, isNew: false, version };
  }
  try {
    // Stored messages are private to the broker's user.
    await makeFolder(path);
    const files = withoutSystemEntries(await readdir(path));
    // A database without FORMAT is accepted: the process exited before it could write the file.
    if (files.some((name) => name !== databaseFolder && name !== newFormatFile)) {
      throw new AkasaError(
        "store_damaged",
        `${path}: the folder is not empty and has no FORMAT file, so it is damaged or not an Akasa data folder; ` +
          "use another data_dir, or restore the folder from a backup",
      );
    }
  } catch (error) {
    if (error instanceof AkasaError) throw error;
    throw unwritable(path, error);
  }
  return { database, isNew: true, version: formatVersion };
}

/**
 * Creates a directory and its parents. `recursive` loops forever on a file system such as /proc that returns ENOENT
 * although the parent exists.
 */
async function makeFolder(path: string): Promise<void> {
  try {
    await mkdir(path, { mode: 0o700 });
  } catch (error) {
    if (codeOf(error) === "EEXIST") return;
    const parent = dirname(path);
    if (codeOf(error) !== "ENOENT" || parent === path) throw error;
    await makeFolder(parent);
    await mkdir(path, { mode: 0o700 });
  }
}

/**
 * Returns true if the path is an Akasa data directory.
 * @throws AkasaError `store_damaged`, `file_unreadable`
 */
export async function isDataFolder(path: string): Promise<boolean> {
  return (await readVersion(path)) !== null;
}

/** Writes the FORMAT file. From then on, a missing database counts as corruption. */
export async function writeFormat(path: string, version: number = formatVersion): Promise<void> {
  try {
    // Write and rename, so that FORMAT is never incomplete.
    await writeFile(join(path, newFormatFile), `akasa data folder, format ${version}\n`, { flush: true });
    await rename(join(path, newFormatFile), join(path, formatFile));
  } catch (error) {
    await rm(join(path, newFormatFile), { force: true }).catch(() => {
      // The temporary file is tiny, and the next attempt overwrites it.
    });
    throw unwritable(path, error);
  }
}

function unwritable(path: string, error: unknown): AkasaError {
  return new AkasaError("file_unwritable", `${path}: the data folder cannot be created (${systemReason(error)})`, {
    cause: error,
  });
}

/** Returns null if there is no FORMAT file. */
async function readVersion(path: string): Promise<number | null> {
  const file = join(path, formatFile);
  let text: string;
  try {
    text = await readFile(file, "utf8");
  } catch (error) {
    const code = codeOf(error);
    if (code === "ENOENT") return null;
    throw new AkasaError("file_unreadable", `${file}: cannot be read (${systemReason(error)})`, { cause: error });
  }
  const version = Number(formatLine.exec(text)?.[1] ?? 0);
  if (version === 0) {
    throw new AkasaError("store_damaged", `${file}: invalid content; restore it from a backup`);
  }
  return version;
}

/** Returns the system error code, such as `ENOENT`. */
export function codeOf(error: unknown): string {
  return isError(error) && "code" in error ? String(error.code) : String(error);
}
