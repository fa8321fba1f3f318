import { constants, copyFile, mkdir, readdir, stat, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { systemReason, AkasaError } from "../../../foundation/base/mod.ts";
import { damagedStore } from "../events/damaged-store.ts";
import { checkFreeSpace, formatFile, levelFolder } from "../folder/data-folder.ts";
import { findManifest, logsOf, tableNumber } from "./live-files.ts";
import { tryLink } from "../folder/kept-segments.ts";

/**
 * Copies the data directory of a stopped broker. Table files are immutable and are hard-linked, so the copy only needs
 * space for the logs. On a file system without hard links, the tables are copied.
 * @param to a path that does not exist yet
 * @throws AkasaError `file_unwritable`, `file_unreadable`, `store_damaged`
 */
export async function copyDataFolder(from: string, to: string): Promise<void> {
  const [source, target] = [join(from, levelFolder), join(to, levelFolder)];
  try {
    // Stored messages are private to the broker's user.
    for (const folder of [to, target]) await mkdir(folder, { mode: 0o700 });
    await copyDatabase(source, target);
    // Copy FORMAT last: it marks the directory as complete.
    await copyFile(join(from, formatFile), join(to, formatFile));
  } catch (error) {
    if (error instanceof AkasaError) throw error;
    throw new AkasaError("file_unwritable", `${from}: cannot be copied (${systemReason(error)})`, { cause: error });
  }
}

/** Opening the copy reports a missing table or log. */
async function copyDatabase(source: string, target: string): Promise<void> {
  const found = await findManifest(source);
  if (found === null) throw damagedStore(source, "it has no manifest");
  const files = await readdir(source);
  const unlinked: string[] = [];
  let bytes = 0;
  // Link only live tables. LevelDB could overwrite any other table, and with it the original's file.
  for (const table of files.filter((file) => found.manifest.tables.has(tableNumber(file)))) {
    if (await tryLink(join(source, table), join(target, table))) continue;
    unlinked.push(table);
    bytes += (await stat(join(source, table))).size;
  }
  await checkFreeSpace(target, bytes);
  for (const file of [...unlinked, ...logsOf(files, found.manifest)]) {
    await copyFile(join(source, file), join(target, file), constants.COPYFILE_FICLONE);
  }
  const manifest = basename(found.path);
  await writeFile(join(target, manifest), found.bytes);
  await writeFile(join(target, "CURRENT"), `${manifest}\n`);
}
