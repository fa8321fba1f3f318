import type { EntryVisitor, LastNumbers, PageRead } from "../writer/restore.ts";
import type { StoreWriter, TurnEvents } from "../writer/store-writer.ts";

/** Commits the events of several shards: a database, or a replicated log backed by a database. */
export interface SharedWriter extends Pick<
  StoreWriter,
  | "statistics"
  | "time"
  | "directory"
  | "current"
  | "resumeTime"
  | "state"
  | "listener"
  | "scan"
  | "hasMarks"
  | "presences"
  | "readQueue"
  | "readStreams"
  | "readForwardedPage"
  | "readRetainedPage"
  | "close"
> {
  /** See `StoreWriter.roomBytes`. Default: unlimited. */
  readonly roomBytes?: number;
  readonly ledger?: StoreWriter["ledger"];
  /** Absent in a cluster, where only the replicated log can order messages. */
  reserveForwarded?(count: number): number;
  readonly hasRedirects?: boolean;
  restore(visitor: EntryVisitor, onPage?: PageRead): Promise<LastNumbers>;
  write(segments: readonly TurnEvents[]): void;
}
