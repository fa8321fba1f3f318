import type { EntryVisitor, LastNumbers, PageRead } from "../level/restore.ts";
import type { StoreWriter, TurnEvents } from "../level/store-writer.ts";

/** Commits the events of several shards: a database, or a replicated log backed by a database. */
export interface SharedWriter extends Pick<
  StoreWriter,
  | "statistics"
  | "time"
  | "directory"
  | "current"
  | "resumeTime"
  | "failing"
  | "refuses"
  | "outOfRoom"
  | "listener"
  | "scan"
  | "hasMarks"
  | "presences"
  | "readQueue"
  | "readStreams"
  | "readForwardedPage"
  | "readRetainedPage"
  | "swept"
  | "close"
> {
  restore(visitor: EntryVisitor, onPage?: PageRead): Promise<LastNumbers>;
  write(segments: readonly TurnEvents[]): void;
}
