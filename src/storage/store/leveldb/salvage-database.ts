// Reads what is left of a data directory of formats 1 to 3 that cannot be migrated. Works on a copy.
import { existsSync } from "node:fs";
import { copyFile, link, mkdir, readdir, symlink, writeFile } from "node:fs/promises";
import { basename, join, resolve } from "node:path";
import { AkasaError } from "../../../foundation/base/mod.ts";
import { intactOf, type StoreLoss } from "../engine/salvage.ts";
import { levelFolder } from "../folder/data-folder.ts";
import { findManifest, hasItsLog, logsOf, readIfThere, tableNumber } from "./live-files.ts";
import { readLog } from "./log-records.ts";
import { slicesOf } from "./migrate.ts";
import { openDatabase } from "./open-database.ts";
import { repairTables } from "./repair-tables.ts";

/**
 * Yields the readable entries as batches, and adds the unreadable parts to `losses`.
 * @param scratch a path that does not exist yet, for the copy. The caller removes it.
 * @throws AkasaError `store_locked`; `usage` if the manifest is lost
 */
export async function* salvageDatabase(path: string, scratch: string, losses: StoreLoss[]): AsyncGenerator<Buffer> {
  const [folder, copy] = [join(path, levelFolder), join(scratch, levelFolder)];
  const found = await findManifest(folder).catch(() => null);
  if (found === null || found.manifest.reading.damagedAt >= 0) {
    const problem = "the list of its files is missing or corrupt, so nothing was changed. Restore a backup";
    throw new AkasaError("usage", `${folder}: ${problem}`);
  }
  const { manifest } = found;
  const files = await readdir(folder);
  await mkdir(copy, { recursive: true, mode: 0o700 });
  for (const name of ["CURRENT", basename(found.path)]) await copyFile(join(folder, name), join(copy, name));
  for (const table of manifest.tables.keys()) {
    const name = files.find((file) => tableNumber(file) === table) ?? fileName(table, "ldb");
    const [from, to] = [join(folder, name), join(copy, name)];
    await (existsSync(from) ? link(from, to).catch(() => copyFile(from, to)) : writeFile(to, ""));
  }
  for (const file of await repairTables(copy, "all")) losses.push({ kind: "blocks", file });
  if (!hasItsLog(files, manifest)) losses.push({ kind: "log", file: fileName(manifest.log, "log"), bytes: null });
  for (const name of logsOf(files, manifest)) {
    const bytes = (await readIfThere(join(folder, name))) ?? Buffer.alloc(0);
    // LevelDB skips the corrupt records.
    if (readLog(bytes).damagedAt >= 0) losses.push({ kind: "blocks", file: name });
    await writeFile(join(copy, name), bytes);
  }
  // Opening the copy then fails while the previous version is running.
  if (process.platform !== "win32") await symlink(resolve(folder, "LOCK"), join(copy, "LOCK"));
  await using database = await openDatabase(copy);
  const corrupt = new Map<number, number>();
  for await (const slice of slicesOf(database, path)) yield intactOf(slice, corrupt);
  for (const [space, count] of corrupt) losses.push({ kind: "entries", space, count });
}

function fileName(number: number, extension: string): string {
  return `${String(number).padStart(6, "0")}.${extension}`;
}
