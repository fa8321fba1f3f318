import type { StoreWriter, TurnEvents } from "./writer/store-writer.ts";

/** The destination of an `EventJournal`'s events: the store's writer, or a port to the writer's thread. */
export interface EventSink extends Pick<
  StoreWriter,
  "statistics" | "condition" | "listener" | "readQueue" | "readStreams" | "recycle" | "findFreeBodies" | "close"
> {
  /** Writes one segment at a time. The caller may reuse its buffer after the `written` notification. */
  write(segments: readonly [TurnEvents]): void;
}
