import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { AkasaError, errorDetail, systemCode, systemReason } from "../../../foundation/base/mod.ts";
import { damagedStore } from "../events/damaged-store.ts";
import { type Manifest, readManifest } from "./manifest.ts";

/** A database's current manifest, which lists its live files. */
interface DatabaseFiles {
  /** Path of the manifest. */
  readonly path: string;
  readonly bytes: Buffer;
  readonly manifest: Manifest;
}

/** Returns null if there is no manifest. @throws AkasaError `store_damaged`, `file_unreadable` */
export async function findManifest(folder: string): Promise<DatabaseFiles | null> {
  let before: string | null = null;
  let name = "";
  // Retry if the manifest has disappeared: opening the database replaces it.
  while (name !== before) {
    before = name;
    name = String((await readIfThere(join(folder, "CURRENT"))) ?? "").trim();
    const path = join(folder, name);
    const bytes = /^MANIFEST-\d+$/.test(name) ? await readIfThere(path) : null;
    if (bytes !== null) return { path, bytes, manifest: checkFile(path, () => readManifest(bytes)) };
  }
  return null;
}

/** Returns a table's file number, or -1 if the file is not a table. */
export function tableNumber(file: string): number {
  return numberOf(file, /^(\d+)\.(?:ldb|sst)$/);
}

function logNumber(file: string): number {
  return numberOf(file, /^(\d+)\.log$/);
}

function numberOf(file: string, pattern: RegExp): number {
  return Number(pattern.exec(file)?.[1] ?? -1);
}

/** Returns the logs not yet converted to tables, oldest first. Opening the database deletes all other logs. */
export function logsOf(files: readonly string[], { log, logBefore }: Manifest): readonly string[] {
  const isWanted = (number: number): boolean => number >= 0 && (number >= log || number === logBefore);
  return files.filter((file) => isWanted(logNumber(file))).toSorted((a, b) => logNumber(a) - logNumber(b));
}

/** Returns false if the log that the manifest names as current is missing. */
export function hasItsLog(files: readonly string[], { log }: Manifest): boolean {
  return log === 0 || files.some((file) => logNumber(file) === log);
}

/** Returns null for a missing file. A running database deletes files, and opening reports any that it needs. */
export async function readIfThere(path: string): Promise<Buffer | null> {
  try {
    return await readFile(path);
  } catch (error) {
    if (systemCode(error) === "ENOENT") return null;
    throw new AkasaError("file_unreadable", `${path}: cannot be read (${systemReason(error)})`, { cause: error });
  }
}

/** Runs a check and adds the file's path to its error. */
export function checkFile<T>(path: string, check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw damagedStore(path, errorDetail(error), error);
  }
}
