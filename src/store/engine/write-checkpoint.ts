import type { Checkpoint } from "./checkpoint.ts";
import { entryEnd, EntryList, valueLength } from "./entries.ts";
import { noNode, type RecentChanges } from "./recent-changes.ts";

/** Options of {@link writeCheckpoint}. */
export interface CheckpointOptions {
  /** The log file that follows the table's changes. */
  readonly firstLog: number;
  /** The temporary disk space that the update may use. */
  readonly transactionBytes: number;
  /** True to apply all deletions first, so that the other changes can reuse their space. */
  readonly deletesFirst: boolean;
}

/** Reads wait for the current slice, so a slice is limited to a few milliseconds of work. */
const sliceBytesMax = 256 * 1024;
const sliceEntriesMax = 4096;

/** Writes a table, which must not change meanwhile, to a checkpoint. */
export async function writeCheckpoint(
  checkpoint: Checkpoint,
  table: RecentChanges,
  { firstLog, transactionBytes, deletesFirst }: CheckpointOptions,
): Promise<void> {
  await checkpoint.begin(transactionBytes);
  for (const part of deletesFirst ? (["deletions", "values"] as const) : (["all"] as const)) {
    for (let node = table.next(noNode); node !== noNode;) {
      const slice = new EntryList(Math.min(table.length, sliceBytesMax + 4096));
      node = fillSlice(slice, table, node, part);
      if (slice.count > 0) await checkpoint.apply(slice.bytes);
    }
  }
  await checkpoint.finish(firstLog);
}

/** Returns the node at which the next slice begins. */
function fillSlice(
  slice: EntryList,
  table: RecentChanges,
  first: number,
  part: "deletions" | "values" | "all",
): number {
  const { bytes } = table;
  let node = first;
  for (; node !== noNode && slice.length < sliceBytesMax && slice.count < sliceEntriesMax; node = table.next(node)) {
    const at = table.entryOf(node);
    const isWanted = part === "all" || part === (valueLength(bytes, at) < 0 ? "deletions" : "values");
    if (isWanted) slice.copy(bytes, at, entryEnd(bytes, at));
  }
  return node;
}
