import type { Page, ReadRequest } from "./database.ts";

/** A checkpoint of up to this size stays in SQLite's cache, so reading it does not block. */
export const cachedBytesMax: number = 1024 * 1024;

/** The state of a checkpoint. */
export interface CheckpointStatus {
  /** The number of the oldest log file whose changes the checkpoint may lack. */
  readonly firstLog: number;
  /** Size of the database and of the segments, without SQLite's write-ahead log, which grows during a backup. */
  readonly bytes: number;
  /** Disk space that {@link Checkpoint.shrink} can return to the file system. */
  readonly unusedBytes: number;
  /** Disk space that emptying the write-ahead log will take, after a backup has kept it from being emptied. */
  readonly pendingBytes?: number;
  /** The number of separate places at which the last update has written rows. Default: 0. */
  readonly changedRows?: number;
  /** The size of the largest segment that exists or that a rewrite may create. Default: 0. */
  readonly largestSegmentBytes?: number;
}

/** Reads a checkpoint. A page may be empty although the range has further entries. */
export interface CheckpointReader {
  read(request: ReadRequest): Promise<Page>;
  getMany(keys: readonly Buffer[]): Promise<(Buffer | null)[]>;
  /** Returns the totals of the entries with the encoded keys, or with null of all entries. Null: no valid totals. */
  readTotals?(keys: Buffer | null): Promise<Buffer | null>;
}

/** A reader that sees no later changes. */
export interface CheckpointSnapshot extends CheckpointReader {
  close(): Promise<void>;
}

/**
 * The keys and values as of some log position. An update is `begin`, any number of `apply` and `finish`. It may become
 * durable in parts, which is harmless: the log keeps all of its changes until `finish`, and replaying them is
 * idempotent. After a rejection, the update must start over.
 */
export interface Checkpoint extends CheckpointReader {
  /** The result of the latest `finish` or `shrink`. */
  readonly status: CheckpointStatus;
  /** True if a call has met corruption that is not repaired. Default: false. */
  readonly isCorrupt?: boolean;
  /** Incremented by each recovery from corruption, which ends the running update and all snapshots. */
  readonly recoveries?: number;
  /** @param transactionBytes the temporary disk space that the update may use */
  begin(transactionBytes: number): Promise<void>;
  /** Applies encoded entries with distinct keys in ascending order. May detach their buffer, but does not keep it. */
  apply(changes: Buffer<ArrayBuffer>): Promise<void>;
  /** Makes the update durable, together with the number of the next log file. */
  finish(firstLog: number): Promise<void>;
  /** Returns up to this much unused space to the file system. */
  shrink(bytes: number): Promise<void>;
  /** Makes the next block of a stream begin a new segment. */
  closeSegment(stream: number): Promise<void>;
  /** See `Database.recountTotals`. Call between two updates. */
  recountTotals?(): Promise<boolean>;
  snapshot(): Promise<CheckpointSnapshot>;
  /** Moves all later calls to another thread, if threads are available. Until then, calls block. Never rejects. */
  startThread(): Promise<void>;
  close(): Promise<void>;
}
