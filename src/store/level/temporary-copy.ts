// Hard-linked copies of a data directory that an open store makes for itself.
import { mkdtemp, readdir, rmdir, unlink } from "node:fs/promises";
import { join } from "node:path";
import { copyDataFolder } from "./copy-data-folder.ts";
import { databaseFolder } from "./data-folder.ts";

const prefix = ".store-copy-";
const ownFolder = /^\.store-copy-[A-Za-z0-9]{6}$/;

/** A copy inside the data directory, where hard links are possible. */
export interface TemporaryCopy {
  /** Path of the copy's database directory. */
  readonly folder: string;
  /** Never rejects. */
  remove(): Promise<void>;
}

/** Copies a data directory whose lock the caller holds. Rejects if the copy cannot be written. */
export async function temporaryCopy(path: string): Promise<TemporaryCopy> {
  const parent = await mkdtemp(join(path, prefix));
  try {
    await copyDataFolder(path, join(parent, "data"));
  } catch (error) {
    await removeCopy(parent);
    throw error;
  }
  return { folder: join(parent, "data", databaseFolder), remove: () => removeCopy(parent) };
}

/** Removes the copies that a killed process has left behind. The caller must hold the directory's lock. */
export async function removeTemporaryCopies(path: string): Promise<void> {
  for (const name of await readdir(path).catch(() => [])) {
    if (ownFolder.test(name)) await removeCopy(join(path, name));
  }
}

/** Removes files sequentially. `rm` would queue tens of thousands of operations ahead of I/O that clients wait for. */
export async function removeCopy(path: string): Promise<void> {
  try {
    for (const entry of await readdir(path, { withFileTypes: true })) {
      const inner = join(path, entry.name);
      await (entry.isDirectory() ? removeCopy(inner) : unlink(inner));
    }
    await rmdir(path);
  } catch {
    // The copy only wastes space and is removed at the next startup.
  }
}
