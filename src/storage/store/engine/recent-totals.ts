// Applies the recent changes to the totals of a checkpoint. Reads only the stored entries that the changes replace.
import { nextTurn } from "../../../foundation/base/mod.ts";
import { numberBytes } from "../events/event-type.ts";
import { KeySpace } from "../events/store-keys.ts";
import type { CheckpointReader } from "./checkpoint.ts";
import { entryHead, EntryList, keyAt, valueLength } from "./entries.ts";
import { noNode, type RecentChanges } from "./recent-changes.ts";
import {
  countedKeys,
  InvalidTotals,
  isCountedSpace,
  mergeTotals,
  TotalChanges,
  TotalKind,
  TotalsCursor,
} from "./totals.ts";

/** Other work waits for a slice, so a slice is limited to a few milliseconds of work. */
const sliceEntriesMax = 2048;

/**
 * Returns the encoded totals, or null if the checkpoint has no valid totals. Neither argument may change meanwhile.
 * @param tables newest first
 */
export async function totalsWithChanges(
  checkpoint: CheckpointReader,
  tables: readonly RecentChanges[],
): Promise<Buffer | null> {
  const stored = await checkpoint.readTotals?.(null);
  if (!stored) return null;
  const changes = new TotalChanges();
  for (const [index, table] of tables.entries()) {
    const cursor = new TotalsCursor(stored);
    for (const slice of slicesOf(table, tables.slice(0, index))) {
      const keys = new EntryList();
      for (const at of slice) {
        if (valueLength(table.bytes, at) >= 0) changes.count(table.bytes, at, 1);
        if (mayBeStored(cursor, table.bytes, at)) keys.copyKey(table.bytes, at);
      }
      await nextTurn();
      if (keys.count === 0) continue;
      const replaced = await checkpoint.readTotals?.(keys.bytes);
      if (!replaced) return null;
      changes.subtract(replaced);
    }
  }
  try {
    return mergeTotals(stored, changes.take());
  } catch (error) {
    if (error instanceof InvalidTotals) return null;
    throw error;
  }
}

/** Yields the offsets of a table's changes of counted keys, except for the keys that a newer table has. */
function* slicesOf(table: RecentChanges, newer: readonly RecentChanges[]): Generator<number[]> {
  const slice: number[] = [];
  for (let node = table.seek(countedKeys.gte); node !== noNode; node = table.next(node)) {
    const at = table.entryOf(node);
    if (!isCountedSpace(table.bytes[at + entryHead])) break;
    if (newer.every((other) => other.find(keyAt(table.bytes, at)) < 0)) slice.push(at);
    if (slice.length === sliceEntriesMax) yield slice.splice(0);
  }
  yield slice;
}

/** Call with ascending keys. */
function mayBeStored(totals: TotalsCursor, bytes: Buffer, at: number): boolean {
  const numberAt = at + entryHead + 1;
  const number = bytes.readUIntBE(numberAt, numberBytes);
  if (bytes[at + entryHead] === KeySpace.body) return totals.seek(TotalKind.body, number);
  return (
    totals.seek(TotalKind.queue, number) && bytes.readUIntBE(numberAt + numberBytes, numberBytes) <= totals.highest
  );
}
