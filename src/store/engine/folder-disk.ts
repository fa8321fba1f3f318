// The log files and the reserve of a store on a real file system.
import { constants, type FileHandle, open, readdir, readFile, rm, stat, statfs, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { syncDirectory } from "../../base/mod.ts";
import { isOutOfSpace } from "./disk-space.ts";
import type { LogFile, LogFiles, Volume } from "./disk.ts";

const logName = /^log-(\d+)$/;
const markFile = "SYNCED";

/** Returns the free bytes of the file system that has a path; Infinity if they are unknown. */
export async function freeBytes(path: string): Promise<number> {
  const disk = await statfs(path).catch(() => null);
  return disk === null || disk.blocks === 0 ? Infinity : disk.bavail * disk.bsize;
}

/** The log files in a directory. */
export class FolderLogFiles implements LogFiles {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  pathOf(file: number): string {
    return join(this.#folder, `log-${String(file).padStart(8, "0")}`);
  }

  async list(): Promise<number[]> {
    const numbers = (await readdir(this.#folder)).flatMap((name) => logName.exec(name)?.[1] ?? []).map(Number);
    return numbers.toSorted((one, other) => one - other);
  }

  read(file: number): Promise<Buffer> {
    return readFile(this.pathOf(file));
  }

  async open(file: number): Promise<LogFile> {
    return logFileOf(await open(this.pathOf(file), "r+"));
  }

  async create(file: number): Promise<LogFile> {
    const handle = await open(this.pathOf(file), "w", 0o600);
    try {
      await syncDirectory(this.#folder);
      return logFileOf(handle);
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  remove(file: number): Promise<void> {
    return rm(this.pathOf(file), { force: true });
  }

  readMark(): Promise<Buffer> {
    return readFile(join(this.#folder, markFile)).catch(() => Buffer.alloc(0));
  }

  writeMark(mark: Buffer): Promise<void> {
    // Truncating the file would make ext4 flush it.
    return writeFile(join(this.#folder, markFile), mark, { flag: constants.O_WRONLY | constants.O_CREAT, mode: 0o600 });
  }
}

function logFileOf(handle: FileHandle): LogFile {
  return {
    async write(parts, position) {
      let { bytesWritten: done } = await handle.writev(parts, position);
      if (done === parts.reduce((sum, { length }) => sum + length, 0)) return;
      // Only the write that follows a short write reports the cause.
      const all = Buffer.concat(parts);
      while (done < all.length)
        done += (await handle.write(all, done, all.length - done, position + done)).bytesWritten;
    },
    // On macOS, Node.js uses F_FULLFSYNC, which also flushes the drive's cache.
    sync: () => handle.datasync(),
    truncate: (size) => handle.truncate(size),
    close: () => handle.close(),
  };
}

/** The file system of a data directory. Its file RESERVE only takes up space. */
export class FolderVolume implements Volume {
  readonly #folder: string;
  readonly #file: string;

  constructor(folder: string) {
    this.#folder = folder;
    this.#file = join(folder, "RESERVE");
  }

  free(): Promise<number> {
    return freeBytes(this.#folder);
  }

  async lacksSpaceFor(bytes: number): Promise<boolean> {
    const path = `${this.#file}.probe`;
    try {
      await using file = await open(path, "w", 0o600);
      // The space of a file without a name is freed even after a crash.
      await rm(path);
      const zeros = Buffer.alloc(Math.min(bytes, 1024 * 1024));
      for (let left = bytes; left > 0;) left -= (await file.write(zeros, 0, Math.min(left, zeros.length))).bytesWritten;
      return false;
    } catch (error) {
      return isOutOfSpace(error);
    }
  }

  async reserved(): Promise<number> {
    return (await stat(this.#file).catch(() => null))?.size ?? 0;
  }

  async reserve(bytes: number): Promise<void> {
    try {
      const size = await this.reserved();
      await using file = await open(this.#file, size > 0 ? "r+" : "w", 0o600);
      if (bytes <= size) await file.truncate(bytes);
      else await file.write(Buffer.alloc(bytes - size), 0, bytes - size, size).catch(() => file.truncate(size));
    } catch {
      // The next write reports a full or failing disk.
    }
  }
}
