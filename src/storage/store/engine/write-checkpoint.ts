import { KeySpace } from "../events/store-keys.ts";
import type { Checkpoint } from "./checkpoint.ts";
import { entryEnd, entryHead, EntryList, keyAt, valueLength } from "./entries.ts";
import { noNode, type RecentChanges } from "./recent-changes.ts";

/** Options of {@link writeCheckpoint}. */
export interface CheckpointOptions {
  /** The oldest log file that is kept. */
  readonly firstLog: number;
  /** The temporary disk space that the update may use. */
  readonly transactionBytes: number;
  /** With `deletions`, the other changes of the files from `firstLog` on are left out. */
  readonly changes: "all" | "deletions";
  /** Called before each slice. If it returns true, the update is abandoned. */
  readonly isCancelled: () => boolean;
  /** Called after each slice, with the part of the table that has been written. */
  readonly onProgress?: (fraction: number) => void;
}

/** Reads wait for the current slice, so a slice is limited to a few milliseconds of work. */
const sliceBytesMax = 256 * 1024;
const sliceEntriesMax = 4096;

/** Writes a table, which must not change meanwhile, to a checkpoint. Returns false if that was cancelled. */
export function writeCheckpoint(...parts: Parameters<typeof writeOnce>): Promise<boolean> {
  const [{ recoveries }] = parts;
  return writeOnce(...parts).catch((error: unknown) => {
    if (parts[0].recoveries === recoveries) throw error;
    return writeCheckpoint(...parts);
  });
}

async function writeOnce(
  checkpoint: Checkpoint,
  table: RecentChanges,
  { firstLog, transactionBytes, changes, isCancelled, onProgress }: CheckpointOptions,
): Promise<boolean> {
  await checkpoint.begin(transactionBytes);
  // An earlier checkpoint may have written the oldest files of this table.
  const start = table.startOfFile(checkpoint.status.firstLog);
  const slicer = new Slicer(table, start, changes === "all" ? table.length : table.startOfFile(firstLog));
  const slice = new EntryList(Math.min(table.length, sliceBytesMax + 4096));
  while (slicer.visited < table.count) {
    if (isCancelled()) return false;
    // All of a buffer is copied to the checkpoint's thread, so a buffer that a large entry has grown is dropped.
    slice.clear(sliceBytesMax * 3);
    slicer.fill(slice);
    if (slice.count > 0) await checkpoint.apply(slice.bytes);
    onProgress?.(slicer.visited / table.count);
  }
  await checkpoint.finish(firstLog);
  return true;
}

/** Returns the size of a table's current entries, without its deletions, in each log file from `first` to `last`. */
export function valueBytesByFile(table: RecentChanges, first: number, last: number): number[] {
  const starts = Array.from({ length: last - first + 1 }, (_, index) => table.startOfFile(first + index));
  const sizes = starts.map(() => 0);
  for (let node = table.next(noNode); node !== noNode; node = table.next(node)) {
    const at = table.entryOf(node);
    let index = starts.length - 1;
    while (index >= 0 && (starts[index] as number) > at) index--;
    if (index < 0 || valueLength(table.bytes, at) < 0) continue;
    sizes[index] = (sizes[index] as number) + entryEnd(table.bytes, at) - at;
  }
  return sizes;
}

/** Copies the changes of a table in key order: all changes from the offset `start` to `end`, and later deletions. */
class Slicer {
  visited = 0;
  readonly #table: RecentChanges;
  readonly #start: number;
  readonly #end: number;
  #node: number;

  constructor(table: RecentChanges, start: number, end: number) {
    this.#table = table;
    this.#start = start;
    this.#end = end;
    this.#node = table.next(noNode);
  }

  fill(slice: EntryList): void {
    const table = this.#table;
    const { bytes } = table;
    while (this.#node !== noNode && slice.length < sliceBytesMax && slice.count < sliceEntriesMax) {
      const at = table.entryOf(this.#node);
      this.#node = table.next(this.#node);
      this.visited++;
      if (at < this.#start) continue;
      if (at < this.#end || valueLength(bytes, at) < 0) slice.copy(bytes, at, entryEnd(bytes, at));
      // The log keeps the new version of a rewritten block, so the segment of the old version can be freed already.
      else if (bytes[at + entryHead] === KeySpace.block) slice.delete(keyAt(bytes, at));
    }
  }
}
