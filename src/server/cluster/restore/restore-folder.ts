// The states of a data directory that is created by `akasa cluster restore`.
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { AkasaError, syncDirectory, withoutSystemEntries } from "../../../foundation/base/mod.ts";
import { entriesWithoutStore, formatFile, storeFolder } from "../../../storage/store/mod.ts";
import { membersFolder } from "../etcd/member-config.ts";

/** Subdirectory in which a restore builds the data. It remains after a failure, so that the node cannot start empty. */
const stagingFolder = "restore-unfinished";

/** Exists from the end of a restore until a majority of the storage nodes has joined the restored node. */
const restoredFile = "RESTORED";

/** What an interrupted {@link commitRestore} can leave behind. Other files are never deleted. */
const movedEntries = [storeFolder, "db", "RESERVE", "RESERVE-purge", membersFolder, restoredFile];

/** The FORMAT file is moved last, so a directory that has one is complete. */
function isUnfinished(path: string): boolean {
  return existsSync(join(path, stagingFolder)) && !existsSync(join(path, formatFile));
}

/** @throws AkasaError `usage` unless the directory is missing, has no store, or is from an unfinished restore */
export async function checkRestoreTarget(path: string): Promise<void> {
  const leftovers = new Set([...entriesWithoutStore, ...(isUnfinished(path) ? [stagingFolder, ...movedEntries] : [])]);
  if (!existsSync(path) || withoutSystemEntries(await readdir(path)).every((name) => leftovers.has(name))) return;
  const advice = "a restore never overwrites data; set data_dir to a new directory";
  throw new AkasaError("usage", `data_dir: ${path} is not empty: ${advice}`);
}

/** Marks the restore as unfinished, discards earlier attempts, and returns a new working directory. */
export async function beginRestore(path: string): Promise<string> {
  await checkRestoreTarget(path);
  const staging = join(path, stagingFolder);
  await mkdir(staging, { recursive: true, mode: 0o700 });
  await syncDirectory(path);
  for (const name of movedEntries) await rm(join(path, name), { recursive: true, force: true });
  for (const name of await readdir(staging)) await rm(join(staging, name), { recursive: true, force: true });
  return mkdtemp(join(staging, "attempt-"));
}

/** Moves the contents of the complete data directory `staged` into place. */
export async function commitRestore(path: string, staged: string): Promise<void> {
  await writeFile(join(staged, restoredFile), "", { flush: true });
  for (const name of withoutSystemEntries(await readdir(staged))) {
    if (name !== formatFile) await rename(join(staged, name), join(path, name));
  }
  await syncDirectory(path);
  await rename(join(staged, formatFile), join(path, formatFile));
  await syncDirectory(path);
  await rm(join(path, stagingFolder), { recursive: true, force: true });
}

/**
 * True if the directory was restored and its cluster has not started yet.
 * @throws AkasaError `config_invalid` if a restore is running, has failed or was interrupted
 */
export function isNewlyRestored(path: string): boolean {
  if (!isUnfinished(path)) return existsSync(join(path, restoredFile));
  const advice = "run akasa cluster restore again, or empty the directory to start without the data";
  throw new AkasaError("config_invalid", `data_dir: ${path} contains an unfinished restore: ${advice}`);
}

/** From now on, the directory belongs to an ordinary storage node. */
export async function clearRestoredMark(path: string): Promise<void> {
  await rm(join(path, restoredFile), { force: true });
  await syncDirectory(path);
}
