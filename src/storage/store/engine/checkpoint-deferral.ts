// A checkpoint writes at least one row for each queue or run that has changed. If the changes are spread over a large
// fleet, a table of the usual size has one message per row. The engine then defers its checkpoints, so that several
// messages share the cost of a row and of its pages.
import type { CheckpointStatus } from "./checkpoint.ts";
import type { RecentChanges } from "./recent-changes.ts";

/** A table should have this much per changed row. It is less than a run, so sequential changes defer nothing. */
const bytesPerRow = 3 * 1024;

/** A table is at most this multiple of the checkpoint, and this part of the store's size limit. */
const storeFactor = 2;
const limitDivisor = 16;

/** During a deferred checkpoint, the next table may grow by this part of the frozen table. */
const overlapDivisor = 4;

/** Decides how far a table may grow beyond its usual size. */
export class CheckpointDeferral {
  /** The memory that a table may use. */
  readonly bytesMax: number;
  /** True if the last complete checkpoint was deferred. */
  wasDeferred = false;
  #wantedBytes = 0;
  #overlapBytes = 0;
  #progress: PromiseWithResolvers<void> | null = null;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** Returns true if a table should take this many further bytes before its checkpoint. */
  wants(table: RecentChanges, moreBytes: number, storeBytesMax: number): boolean {
    const wanted = Math.min(this.#wantedBytes, storeBytesMax / limitDivisor);
    return table.length + moreBytes <= wanted && table.memoryBytes + moreBytes <= this.bytesMax;
  }

  /** Call when a checkpoint has all of a table. An `early` checkpoint had few rows because it had few changes. */
  written(table: RecentChanges, { changedRows = 0, bytes }: CheckpointStatus, start: "due" | "early"): void {
    const wanted = Math.max(changedRows * bytesPerRow, start === "early" ? this.#wantedBytes : 0);
    this.#wantedBytes = Math.min(wanted, bytes * storeFactor);
    this.wasDeferred = table.deferredBytes > 0;
  }

  /**
   * Returns the part of a table for which writes need not wait. It follows the progress of the running checkpoint, so
   * writes slow down evenly instead of stopping until its end.
   */
  overlapOf(table: RecentChanges): number {
    return Math.min(table.deferredBytes, this.#overlapBytes);
  }

  /** Call with the part of the frozen table that has been written, and with 0 when its checkpoint has ended. */
  advance(frozen: RecentChanges, fraction: number): void {
    this.#overlapBytes = (frozen.deferredBytes * fraction) / overlapDivisor;
    this.#progress?.resolve();
    this.#progress = null;
  }

  /** Resolves at the next call of {@link advance}. */
  progress(): Promise<void> {
    return (this.#progress ??= Promise.withResolvers()).promise;
  }
}
