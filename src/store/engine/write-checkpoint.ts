import { KeySpace } from "../events/store-keys.ts";
import type { Checkpoint } from "./checkpoint.ts";
import { entryEnd, entryHead, EntryList, keyAt, valueLength } from "./entries.ts";
import { noNode, type RecentChanges } from "./recent-changes.ts";

/** Options of {@link writeCheckpoint}. */
export interface CheckpointOptions {
  /** The log file that follows the table's changes. */
  readonly firstLog: number;
  /** The temporary disk space that the update may use. */
  readonly transactionBytes: number;
  /** With `deletions`, the other changes are left out. `firstLog` must then be the checkpoint's current value. */
  readonly changes: "all" | "deletions";
  /** Called before each slice. If it returns true, the update is abandoned. */
  readonly isCancelled: () => boolean;
}

/** Reads wait for the current slice, so a slice is limited to a few milliseconds of work. */
const sliceBytesMax = 256 * 1024;
const sliceEntriesMax = 4096;

/** Writes a table, which must not change meanwhile, to a checkpoint. Returns false if that was cancelled. */
export async function writeCheckpoint(
  checkpoint: Checkpoint,
  table: RecentChanges,
  { firstLog, transactionBytes, changes, isCancelled }: CheckpointOptions,
): Promise<boolean> {
  await checkpoint.begin(transactionBytes);
  const slice = new EntryList(Math.min(table.length, sliceBytesMax + 4096));
  for (let node = table.next(noNode); node !== noNode;) {
    if (isCancelled()) return false;
    // All of a buffer is copied to the checkpoint's thread, so a buffer that a large entry has grown is dropped.
    slice.clear(sliceBytesMax * 3);
    node = fillSlice(slice, table, node, changes);
    if (slice.count > 0) await checkpoint.apply(slice.bytes);
  }
  await checkpoint.finish(firstLog);
  return true;
}

/** Returns the size of a table's entries, without its deletions. */
export function valueBytesOf(table: RecentChanges): number {
  let size = 0;
  for (let node = table.next(noNode); node !== noNode; node = table.next(node)) {
    const at = table.entryOf(node);
    if (valueLength(table.bytes, at) >= 0) size += entryEnd(table.bytes, at) - at;
  }
  return size;
}

/** Returns the node at which the next slice begins. */
function fillSlice(slice: EntryList, table: RecentChanges, first: number, changes: "all" | "deletions"): number {
  const { bytes } = table;
  let node = first;
  for (; node !== noNode && slice.length < sliceBytesMax && slice.count < sliceEntriesMax; node = table.next(node)) {
    const at = table.entryOf(node);
    if (changes === "all" || valueLength(bytes, at) < 0) slice.copy(bytes, at, entryEnd(bytes, at));
    // The log keeps the new version of a rewritten block, so the segment of the old version can be freed already.
    else if (bytes[at + entryHead] === KeySpace.block) slice.delete(keyAt(bytes, at));
  }
  return node;
}
