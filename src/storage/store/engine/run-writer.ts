// Applies sorted changes to the runs of the checkpoint database, inside a transaction of its caller.
import type { DatabaseSync, StatementSync } from "node:sqlite";
import { assert } from "../../../foundation/base/mod.ts";
import { KeySpace } from "../events/store-keys.ts";
import { compareEntries, compareKey, entryEnd, entryHead, EntryList, keyAt, valueAt, valueLength } from "./entries.ts";
import { type CheckpointHeader, corruptRun, freeRun, type Run, type RunReader } from "./run-reader.ts";
import { cutIntoRuns, groupOf, isInGroup, runChecksum } from "./runs.ts";
import type { SegmentWriter } from "./segment-files.ts";
import type { TotalsWriter } from "./totals-table.ts";

/** Estimates of what a change of a row adds to SQLite's write-ahead log, besides the run itself. */
const existingRowBytes = 4096;
const newRowBytes = 128;

/** Changes that one step merges, at most. */
const stepBytesMax = 64 * 1024;

const noEntries = Buffer.alloc(0);

/** Merges changes into runs, one group or one run per step. The database is consistent after each step. */
export class RunWriter {
  /** Estimate of the bytes written. The caller resets it. */
  writtenBytes = 0;
  /** The number of steps that have written a row. The caller resets it. */
  changedRows = 0;
  readonly #reader: RunReader;
  readonly #segments: SegmentWriter;
  readonly #totals: TotalsWriter;
  readonly #insert: StatementSync;
  readonly #update: StatementSync;
  readonly #delete: StatementSync;
  readonly #merged = new EntryList();
  /** The last key of the first run after the last step's keys. Most deletions find no run, and need no query. */
  #following: Buffer | null | "unknown" = "unknown";

  constructor(database: DatabaseSync, reader: RunReader, segments: SegmentWriter, totals: TotalsWriter) {
    this.#reader = reader;
    this.#segments = segments;
    this.#totals = totals;
    this.#insert = database.prepare("INSERT INTO runs (last, checksum, entries) VALUES (?, ?, ?)");
    this.#update = database.prepare("UPDATE runs SET checksum = ?, entries = ? WHERE id = ?");
    this.#delete = database.prepare("DELETE FROM runs WHERE id = ?");
  }

  /** Applies some of the changes from `start` on, which ascend. Returns the offset of the next change. */
  step(changes: Buffer, start: number, header: CheckpointHeader): number {
    const key = keyAt(changes, start);
    const group = groupOf(key);
    const known = start === 0 ? "unknown" : this.#following;
    const isKnown = known === null || (known !== "unknown" && known.compare(key) >= 0);
    const following = isKnown ? known : this.#reader.lastKeyFrom(key);
    // The end of a queue is followed by the oldest run of the next queue, which is rarely in any cache.
    const run = following !== null && groupOf(following).equals(group) ? this.#reader.runFrom(key) : null;
    // A large run takes no other keys.
    const isTarget = run !== null && (run.bytes !== null || run.last.equals(key));
    let end = entryEnd(changes, start);
    for (
      let last = start;
      end < changes.length && end - start < stepBytesMax;
      last = end, end = entryEnd(changes, end)
    ) {
      assert(compareEntries(changes, last, changes, end) < 0, "the changes of a checkpoint ascend");
      if (!isInGroup(changes, end, group)) break;
      if (run !== null && compareKey(changes, end, run.last) >= (isTarget ? 1 : 0)) break;
    }
    const stored = isTarget ? this.#replacedEntries(run) : noEntries;
    const isChanged = this.#merge(stored, changes.subarray(start, end), header) || (isTarget && run.bytes === null);
    if (isChanged && isTarget && this.#reader.isUnreadable(run)) throw corruptRun(run.last);
    if (isChanged) this.#replace(isTarget ? run : null, key[0] as number, header);
    // The entries of an intact run are its own bytes.
    if (isChanged && isTarget && key[0] === KeySpace.block && stored !== run.bytes) {
      this.#segments.recount(group.readUInt32BE(1), this.#reader.entriesOfGroup(group));
    }
    this.#following = isTarget && isChanged ? "unknown" : following;
    this.#merged.clear(stepBytesMax * 4);
    freeRun(stored);
    return end;
  }

  /** The only entry of a large run is replaced, so it is read only as far as the totals need it. */
  #replacedEntries(run: Run): Buffer {
    if (run.bytes !== null || run.last[0] === KeySpace.queued) return this.#reader.entriesOf(run);
    return run.last[0] === KeySpace.body ? new EntryList(0).put(run.last, noEntries).bytes : noEntries;
  }

  /** Fills `#merged`. Returns false if the changes only delete keys that do not exist. */
  #merge(stored: Buffer, changes: Buffer, header: CheckpointHeader): boolean {
    const merged = this.#merged;
    // A failed step leaves its entries behind.
    merged.clear(stepBytesMax * 4);
    const isBlock = changes[entryHead] === KeySpace.block;
    let isChanged = false;
    let old = 0;
    for (let at = 0; at < changes.length; at = entryEnd(changes, at)) {
      const kept = old;
      while (old < stored.length && compareEntries(stored, old, changes, at) < 0) old = entryEnd(stored, old);
      if (old > kept) merged.copy(stored, kept, old);
      const replaces = old < stored.length && compareEntries(stored, old, changes, at) === 0;
      if (replaces) {
        if (isBlock) this.#segments.release(keyAt(stored, old), valueAt(stored, old));
        this.#totals.count(stored, old, -1);
        old = entryEnd(stored, old);
        isChanged = true;
      }
      if (valueLength(changes, at) < 0) continue;
      isChanged = true;
      this.#totals.count(changes, at, 1);
      if (!isBlock) merged.copy(changes, at, entryEnd(changes, at));
      else {
        const key = keyAt(changes, at);
        merged.put(key, this.#segments.append(key, valueAt(changes, at), header, replaces ? "rewritten" : "new"));
      }
    }
    merged.copy(stored, old, stored.length);
    return isChanged;
  }

  /** Stores `#merged` in the place of a run. */
  #replace(run: Run | null, space: number, { runs }: CheckpointHeader): void {
    let replaced = run;
    let added = 0;
    cutIntoRuns(this.#merged.bytes, (last, entries) => {
      this.writtenBytes += entries.length + newRowBytes;
      if (replaced?.last.equals(last) === true) {
        this.#update.run(runChecksum(last, entries), entries, replaced.id);
        replaced = null;
      } else {
        this.#insert.run(last, runChecksum(last, entries), entries);
        added++;
      }
    });
    if (replaced !== null) {
      this.#delete.run(replaced.id);
      added--;
    }
    if (this.#merged.length > 0) this.changedRows++;
    if (run !== null) this.writtenBytes += existingRowBytes;
    runs[space] = (runs[space] ?? 0) + added;
  }
}
