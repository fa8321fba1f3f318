// A commit that does not fit on the disk blocks all later commits, including the deletions that would free space. The
// store's reserve covers small commits. Before a shard accepts more, it takes the additional space with a file of its
// own, which the engine deletes if a write fails. The file is usually gone before the kernel writes it to the disk.
import { appendFileSync, statfsSync, statSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { Clock, Timer } from "../../foundation/base/mod.ts";
import { isOutOfSpace } from "./engine/disk-space.ts";
import { fillerBytes, freeBytesOf, reserveFile } from "./engine/folder-disk.ts";
import type { FlushPolicy } from "./flush-policy.ts";

/** The size of the smallest reserve of a store, and the step by which the file grows. */
const stepBytes = 256 * 1024;

/** The part of the store's reserve that a shard may count on. */
const shares = { onlyShard: 3 / 4, oneOfSeveral: 1 / 8 } as const;

/** The file is deleted when it has not been needed for this long. */
const idleMilliseconds = 5000;

/** Options of a {@link CommitReserve}. */
export interface CommitReserveOptions {
  /** The data directory. */
  readonly folder: string;
  /** Null for the only shard. */
  readonly shardIndex: number | null;
  readonly flushPolicy: FlushPolicy;
  readonly pace: Clock;
}

/** Reserves disk space for the unwritten events of one shard. */
export class CommitReserve {
  readonly #options: CommitReserveOptions;
  readonly #file: string;
  /** The space that is known to be reserved. */
  #coveredBytes = stepBytes;
  /** This size has not fit, and is not tried again before the timer fires. */
  #refusedBytes = Infinity;
  #wasNeeded = false;
  #timer: Timer | null = null;

  constructor(options: CommitReserveOptions) {
    this.#options = options;
    this.#file = join(options.folder, `${reserveFile}-${options.shardIndex ?? 0}`);
  }

  /** Returns false if the disk has no space for this many unwritten bytes. Blocks while the file grows. */
  covers(bytes: number): boolean {
    return bytes <= this.#coveredBytes || (bytes < this.#refusedBytes && this.#grow(bytes));
  }

  /** Call after each commit, because the engine may have released the reserves. */
  committed(): void {
    this.#coveredBytes = stepBytes;
  }

  /** Returns the space to the file system. */
  async release(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = null;
    await this.#remove();
  }

  #grow(bytes: number): boolean {
    const { folder, shardIndex } = this.#options;
    try {
      const shared = Math.floor(
        sizeOf(join(folder, reserveFile)) * (shardIndex === null ? shares.onlyShard : shares.oneOfSeveral),
      );
      this.#coveredBytes = Math.max(stepBytes, shared);
      if (bytes <= this.#coveredBytes) return true;
      this.#wasNeeded = true;
      this.#timer ??= this.#startTimer();
      this.#coveredBytes += sizeOf(this.#file);
      if (bytes <= this.#coveredBytes) return true;
      if (bytes - this.#coveredBytes + stepBytes > freeBytesOf(statfsSync(folder))) return false;
      const filler = fillerBytes(Math.max(stepBytes, bytes - this.#coveredBytes));
      while (this.#coveredBytes < bytes) {
        const part = filler.subarray(0, Math.max(stepBytes, bytes - this.#coveredBytes));
        appendFileSync(this.#file, part, { mode: 0o600 });
        this.#coveredBytes += part.length;
      }
      return true;
    } catch (error) {
      // The commit reports a failing disk.
      if (!isOutOfSpace(error)) return true;
      this.#refusedBytes = bytes;
      void this.#remove();
      return false;
    }
  }

  #startTimer(): Timer {
    const { pace, flushPolicy } = this.#options;
    // Buffered events stay unwritten for a whole interval.
    const milliseconds = Math.max(
      idleMilliseconds,
      flushPolicy.bufferedBytesMax > 0 ? flushPolicy.intervalMilliseconds : 0,
    );
    return pace.after(milliseconds, () => {
      this.#timer = this.#wasNeeded ? this.#startTimer() : null;
      if (!this.#wasNeeded) void this.#remove();
      this.#wasNeeded = false;
      this.#coveredBytes = stepBytes;
      this.#refusedBytes = Infinity;
    });
  }

  async #remove(): Promise<void> {
    await rm(this.#file, { force: true }).catch(() => {
      // The engine removes the file when space is short, and at the next start.
    });
    this.#coveredBytes = stepBytes;
  }
}

function sizeOf(file: string): number {
  return statSync(file, { throwIfNoEntry: false })?.size ?? 0;
}
