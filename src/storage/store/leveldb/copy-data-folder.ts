import { constants, copyFile, link, mkdir, readdir, rm, stat, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { systemReason, AkasaError } from "../../../foundation/base/mod.ts";
import { damagedStore } from "../events/damaged-store.ts";
import { checkFreeSpace, codeOf, formatFile, levelFolder } from "../folder/data-folder.ts";
import { type DatabaseFiles, findManifest, hasItsLog, logsOf, tableNumber } from "./live-files.ts";

/** An attempt fails only if a compaction finishes during the same few milliseconds. */
const attemptsMax = 100;

/** Number of tables that are hard-linked concurrently. */
const linkConcurrency = 16;

/** Windows cannot unlink an open file, and a running database keeps its tables open. */
const canLink = process.platform !== "win32";

/**
 * Makes a crash-consistent snapshot of a data directory without disturbing the broker that uses it. Table files are
 * immutable and are hard-linked, so the snapshot only needs space for the logs. On a file system without hard links,
 * the tables are copied.
 * @param to a path that does not exist yet
 * @throws AkasaError `file_unwritable`, `file_unreadable`, `store_damaged`
 */
export async function copyDataFolder(from: string, to: string): Promise<void> {
  const [source, target] = [join(from, levelFolder), join(to, levelFolder)];
  try {
    // Stored messages are private to the broker's user.
    for (const folder of [to, target]) await mkdir(folder, { mode: 0o700 });
    const shared = new Set<number>();
    let isCopied = false;
    for (let attempt = 0; attempt < attemptsMax && !isCopied; attempt++) {
      isCopied = await copyDatabase(source, target, shared);
    }
    if (!isCopied) throw new AkasaError("file_unreadable", `${from}: cannot be copied while its files change`);
    // Copy FORMAT last: it marks the directory as complete.
    await copyFile(join(from, formatFile), join(to, formatFile));
  } catch (error) {
    if (error instanceof AkasaError) throw error;
    throw new AkasaError("file_unwritable", `${from}: cannot be copied (${systemReason(error)})`, { cause: error });
  }
}

/**
 * Returns false if a compaction deleted a file during the copy.
 * @param shared numbers of the tables that earlier attempts have already linked or copied
 */
async function copyDatabase(source: string, target: string, shared: Set<number>): Promise<boolean> {
  const found = await findManifest(source);
  if (found === null) throw damagedStore(source, "it has no manifest");
  const { tables } = found.manifest;
  const files = await readdir(source);
  // Link only live tables. LevelDB could overwrite any other table, and with it the running database's file.
  const missing = files.filter((file) => tables.has(tableNumber(file)) && !shared.has(tableNumber(file)));
  let hasSpace = false;
  for (let at = 0; at < missing.length; at += linkConcurrency) {
    const some = missing.slice(at, at + linkConcurrency);
    const outcomes = await Promise.all(some.map((table) => linkFile(join(source, table), join(target, table))));
    if (!hasSpace && outcomes.includes("impossible")) {
      await checkFreeSpace(target, await bytesOf(missing.slice(at).map((table) => join(source, table))));
      hasSpace = true;
    }
    // Continue after a deleted table: in a large store some tables always disappear during the copy. The next attempt
    // then only needs the new tables, which is quick.
    for (const [index, table] of some.entries()) {
      // Copy sequentially, because the running database writes through the same small thread pool.
      const exists =
        outcomes[index] === "impossible"
          ? await unlessGone(copyFile(join(source, table), join(target, table), constants.COPYFILE_FICLONE))
          : outcomes[index] === "linked";
      if (exists) shared.add(tableNumber(table));
    }
  }
  if (![...tables].every((table) => shared.has(table)) || !hasItsLog(files, found.manifest)) return false;
  return copyRest(source, target, { ...found, logs: logsOf(files, found.manifest) });
}

async function bytesOf(files: readonly string[]): Promise<number> {
  let bytes = 0;
  // A file that has been deleted is not copied.
  for (const file of files) bytes += (await stat(file).catch(() => null))?.size ?? 0;
  return bytes;
}

/** Copies the logs, oldest first, and the manifest. Only the newest log can still grow. */
async function copyRest(
  source: string,
  target: string,
  { path, bytes, logs }: DatabaseFiles & { readonly logs: readonly string[] },
): Promise<boolean> {
  for (const log of logs) {
    const exists = await unlessGone(copyFile(join(source, log), join(target, log)));
    if (exists) continue;
    for (const copied of logs) await rm(join(target, copied), { force: true });
    return false;
  }
  const manifest = basename(path);
  await writeFile(join(target, manifest), bytes);
  await writeFile(join(target, "CURRENT"), `${manifest}\n`);
  return true;
}

async function linkFile(file: string, target: string): Promise<"linked" | "gone" | "impossible"> {
  if (!canLink) return "impossible";
  try {
    await link(file, target);
    return "linked";
  } catch (error) {
    // Any other error means no hard link support, or too many links.
    return codeOf(error) === "ENOENT" ? "gone" : "impossible";
  }
}

/** Returns false if the source file has been deleted. */
async function unlessGone(copying: Promise<void>): Promise<boolean> {
  try {
    await copying;
    return true;
  } catch (error) {
    if (codeOf(error) === "ENOENT") return false;
    throw error;
  }
}
