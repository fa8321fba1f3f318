import type { EntryVisitor, LastNumbers, PageRead } from "../writer/restore.ts";
import type { StoreWriter, TurnEvents } from "../writer/store-writer.ts";

/** Commits the events of several shards: a database, or a replicated log backed by a database. */
export interface SharedWriter extends Pick<
  StoreWriter,
  "directory" | "current" | "state" | "listener" | "scan" | "readQueue" | "readStreams" | "close"
> {
  /** The writer of this node's database, for what need not wait for a replicated log. */
  readonly local: Omit<StoreWriter, "write">;
  /** Absent in a cluster, where only the replicated log can order messages. */
  reserveForwarded?(count: number): number;
  readonly hasRedirects?: boolean;
  restore(visitor: EntryVisitor, onPage?: PageRead): Promise<LastNumbers>;
  write(segments: readonly TurnEvents[]): void;
}
