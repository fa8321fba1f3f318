import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { damagedStore } from "../damaged-store.ts";
import {
  checkFile,
  type DatabaseFiles,
  findManifest,
  hasItsLog,
  logsOf,
  readIfThere,
  tableNumber,
} from "./live-files.ts";
import { readLog } from "./log-records.ts";
import type { Manifest } from "./manifest.ts";
import { ReadAhead } from "./read-ahead.ts";
import { checkTable } from "./table-blocks.ts";

/** A file whose last record is not whole: the process or the machine ended while it was written. */
export interface InterruptedWrite {
  readonly file: string;
  /** Bytes that are left of it. */
  readonly bytes: number;
}

/**
 * Looks through the files of a database before it is opened: LevelDB skips damaged records of its log in silence, and
 * reads tables without a look at their checksums. Changes nothing.
 * @returns writes that were interrupted, which is no damage: nobody was told that they are safe
 * @throws WorldError `store_damaged` with the name of the file, `file_unreadable`
 */
export async function checkDatabase(folder: string): Promise<readonly InterruptedWrite[]> {
  const found = await findManifest(folder);
  // Without it nothing can be opened, and that says so.
  if (found === null) return [];
  const { path, bytes, manifest } = found;
  const interrupted: InterruptedWrite[] = [];
  noteReading(path, bytes, manifest.reading, interrupted);
  const files = await readdir(folder);
  for (const log of logsOf(files, manifest)) {
    const file = join(folder, log);
    const records = await readIfThere(file);
    if (records !== null) noteReading(file, records, readLog(records), interrupted);
  }
  const paths = files.filter((file) => manifest.tables.has(tableNumber(file))).map((file) => join(folder, file));
  const tables = new ReadAhead(paths, readIfThere);
  for (let table = await tables.next(); table !== null; table = await tables.next()) {
    const { path: file, content } = table;
    if (content !== null) checkFile(file, () => checkTable(content));
  }
  await checkLogIsThere(folder, files, { path, bytes, manifest });
  return interrupted;
}

/**
 * Files that opening the database would delete: its protocol, and tables that a write which failed has left behind.
 * @param before wall clock milliseconds: younger ones may be those of a process that has just begun
 */
export async function leftoverFiles(folder: string, before: number): Promise<readonly string[]> {
  const found = await findManifest(folder).catch(() => null);
  if (found === null) return [];
  const left: string[] = [];
  for (const file of await readdir(folder)) {
    const path = join(folder, file);
    const table = tableNumber(file);
    const isLeft = /^LOG(\.old)?$/.test(file) || (table >= 0 && !found.manifest.tables.has(table));
    if (isLeft && ((await stat(path).catch(() => null))?.mtimeMs ?? before) < before) left.push(path);
  }
  return left;
}

/** LevelDB begins an empty log where the last one has gone. */
async function checkLogIsThere(
  folder: string,
  files: readonly string[],
  { path, bytes, manifest }: DatabaseFiles,
): Promise<void> {
  if (hasItsLog(files, manifest)) return;
  // A process that uses the database may have begun another one meanwhile; the lock will tell.
  const now = await readIfThere(path);
  if (now?.equals(bytes) === true)
    throw damagedStore(join(folder, `${String(manifest.log).padStart(6, "0")}.log`), "it is missing");
}

function noteReading(
  path: string,
  bytes: Buffer,
  { damagedAt, interruptedAt }: Manifest["reading"],
  interrupted: InterruptedWrite[],
): void {
  if (damagedAt >= 0) throw damagedStore(path, `the record at byte ${damagedAt} is not what was written`);
  if (interruptedAt >= 0) interrupted.push({ file: path, bytes: bytes.length - interruptedAt });
}
