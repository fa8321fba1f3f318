import type { StoreCondition } from "./admission.ts";
import type { NumberRange } from "./body-numbers.ts";
import type { JournalStatistics } from "./journal.ts";
import type { StoreListener } from "./writer/store-writer.ts";
import type { PackedValues } from "./packed-values.ts";
import type { QueueRequest } from "./stored-message.ts";
import type { StreamRequest, StreamResponse } from "./streams/stream-request.ts";

/** Notifications from a sink to its journal: the last segment is durable, or a write has failed. */
export type SinkListener = Pick<StoreListener, "written" | "failing">;

/**
 * The destination of an `EventJournal`'s events: a store on this thread, or a port to the store's thread. Accepts one
 * segment of events at a time.
 */
export interface EventSink {
  readonly statistics: JournalStatistics;
  readonly condition: StoreCondition;
  /** Set by the journal. */
  listener: SinkListener;
  /**
   * Writes events. The caller may reuse the buffer after the `written` notification.
   * @param fsync true to make these events and all earlier ones survive a power failure
   */
  write(events: Buffer, fsync: boolean): void;
  /**
   * Reads committed entries of a session's queue. Each value is a queued event preceded by its body. Waits while the
   * store is failing; rejects only after the store is closed.
   */
  readQueue(request: QueueRequest): Promise<PackedValues>;
  /** Reads streams or queues; see `ReadStreams`. */
  readStreams(request: StreamRequest): Promise<StreamResponse>;
  /** Releases a result of {@link readQueue} for reuse. */
  recycle(values: PackedValues): void;
  close(): Promise<void>;
  /** Scans the store for a large range of body numbers that no committed entry has. */
  findFreeBodies(): Promise<NumberRange>;
}
