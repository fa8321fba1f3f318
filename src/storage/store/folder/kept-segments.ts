import { closeSync, openSync } from "node:fs";
import { constants, copyFile, link, mkdir, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { segmentName } from "../engine/segment-files.ts";
import { checkFreeSpace } from "./data-folder.ts";
import { systemCode } from "../../../foundation/base/mod.ts";

/** Clients need the process's file descriptors too. */
const descriptorsMax = 2048;

/**
 * Keeps the segments of a view readable while the broker deletes them. A segment gets a hard link. On a full disk or a
 * file system without hard links, it is held open instead, and copied only if too many files are open.
 */
export class KeptSegments implements Disposable {
  /** The directory of the links and copies, which its owner removes. */
  readonly folder: string;
  /** By the number of the segment. */
  readonly descriptors: Map<number, number> = new Map();
  readonly #source: string;
  /** By name; for a copy, its size. */
  readonly #kept = new Map<string, "original" | number>();

  constructor(source: string, folder: string) {
    this.#source = source;
    this.folder = folder;
  }

  /** Keeps the existing segments before a number. @throws AkasaError `file_unwritable` */
  async keep(end: number): Promise<void> {
    const noFolder = await mkdir(this.folder, { mode: 0o700 }).catch((error: Error) =>
      systemCode(error) === "EEXIST" ? undefined : error,
    );
    const sizes = new Map<string, number>();
    for (const name of await readdir(this.#source)) {
      const number = Number(segmentName.exec(name)?.[1] ?? end);
      if (number >= end || this.#kept.get(name) === "original") continue;
      if ((await tryLink(join(this.#source, name), join(this.folder, name))) || this.#open(name, number)) {
        this.#kept.set(name, "original");
        continue;
      }
      const size = (await stat(join(this.#source, name)).catch(() => null))?.size;
      if (size !== undefined && size !== this.#kept.get(name)) sizes.set(name, size);
    }
    await checkFreeSpace(
      this.#source,
      [...sizes.values()].reduce((sum, size) => sum + size, 0),
    );
    for (const [name, size] of sizes) {
      if (noFolder !== undefined) throw noFolder;
      await copyFile(join(this.#source, name), join(this.folder, name), constants.COPYFILE_FICLONE).catch(
        (error: unknown) => {
          if (systemCode(error) !== "ENOENT") throw error;
        },
      );
      this.#kept.set(name, size);
    }
  }

  [Symbol.dispose](): void {
    for (const file of this.descriptors.values()) closeSync(file);
    this.descriptors.clear();
  }

  #open(name: string, number: number): boolean {
    if (this.descriptors.size >= descriptorsMax) return false;
    try {
      this.descriptors.set(number, openSync(join(this.#source, name), "r"));
      return true;
    } catch (error) {
      if (systemCode(error) === "ENOENT") return false;
      throw error;
    }
  }
}

/** Creates a hard link. Returns false if that is not possible. */
export async function tryLink(file: string, name: string): Promise<boolean> {
  // Windows cannot delete a file while another name of it is open.
  if (process.platform === "win32") return false;
  return link(file, name).then(
    () => true,
    () => false,
  );
}
