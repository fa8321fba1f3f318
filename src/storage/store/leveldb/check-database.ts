import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { KeySpace } from "../events/store-keys.ts";
import { damagedStore } from "../events/damaged-store.ts";
import { checkFile, findManifest, hasItsLog, logsOf, readIfThere, tableNumber } from "./live-files.ts";
import { readLog } from "./log-records.ts";
import type { Manifest } from "./manifest.ts";
import { checkTable } from "./table-blocks.ts";
import type { InterruptedWrite } from "../engine/log-records.ts";

/** A torn write: the file's last record is incomplete because the process or machine crashed. */
interface TornWrite extends InterruptedWrite {
  /** Set if valid but unsynced records follow. The file must be cut to this size, or LevelDB would apply them. */
  readonly truncateTo?: number;
}

/**
 * Verifies a database's files, read-only, before it is opened. LevelDB itself silently skips corrupt log records and
 * reads tables without verifying their checksums.
 * @returns torn writes, which are not corruption because they were never acknowledged
 * @throws AkasaError `store_damaged` with the file name, `file_unreadable`
 */
export async function checkDatabase(folder: string): Promise<readonly TornWrite[]> {
  const found = await findManifest(folder);
  // Opening the database reports the missing manifest.
  if (found === null) return [];
  const { path, bytes, manifest } = found;
  const interrupted: TornWrite[] = [];
  checkLogScan(path, bytes, manifest.reading, interrupted);
  const files = await readdir(folder);
  for (const log of logsOf(files, manifest)) {
    const file = join(folder, log);
    const records = await readIfThere(file);
    if (records !== null) checkLogScan(file, records, readLog(records), interrupted);
  }
  for (const name of files) {
    const table = manifest.tables.get(tableNumber(name));
    // The messages of streams are verified when they are read, so that their size does not delay the start.
    if (table === undefined || table.firstSpace >= KeySpace.piece) continue;
    const file = join(folder, name);
    const content = await readIfThere(file);
    if (content !== null) checkFile(file, () => checkTable(content, table.firstSpace));
  }
  // LevelDB would silently replace a missing log. If a running process has rotated the log, the lock reports that.
  if (!hasItsLog(files, manifest) && (await readIfThere(path))?.equals(bytes) === true)
    throw damagedStore(join(folder, `${String(manifest.log).padStart(6, "0")}.log`), "it is missing");
  return interrupted;
}

function checkLogScan(
  path: string,
  bytes: Buffer,
  { damagedAt, interruptedAt, hasUnsyncedTail = false }: Manifest["reading"],
  interrupted: TornWrite[],
): void {
  if (damagedAt >= 0) throw damagedStore(path, `the record at byte ${damagedAt} is corrupt`);
  if (interruptedAt < 0) return;
  const write = { file: path, bytes: bytes.length - interruptedAt };
  interrupted.push(hasUnsyncedTail ? { ...write, truncateTo: interruptedAt } : write);
}
