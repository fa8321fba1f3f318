import type { Logger } from "../../../foundation/base/mod.ts";
import { CommitClaim } from "../engine/commit-claim.ts";
import { EventJournal, type JournalDependencies } from "../event-journal.ts";
import { type FlushPolicy, localFlushPolicy } from "../flush-policy.ts";
import { visitEntry, visitForwarded } from "../events/visit-entry.ts";
import { readSingleEvent } from "../events/queue-entry.ts";
import { readEvent } from "../events/stored-event.ts";
import type { StoreVisitor } from "../stored-message.ts";
import { StoreTime } from "../store-time.ts";
import type { ReadStreams, StreamRequest } from "../streams/stream-request.ts";
import type { JournalDatabase } from "./journal-database.ts";
import type { EntryVisitor, PageRead } from "./restore.ts";
import { type LocalJournalLimits, StoreWriter } from "./store-writer.ts";

/** Dependencies of a {@link LocalJournal}. */
export interface LocalJournalDependencies extends Omit<JournalDependencies, "time"> {
  readonly logger: Logger;
  /** Default: the policy of the level `local`. */
  readonly flushPolicy?: FlushPolicy;
}

/**
 * The durability levels `local` and `interval` for a single-shard broker. Events go to an embedded database on this
 * thread by group commit: one write batch at a time.
 */
export class LocalJournal extends EventJournal {
  /** Like `readStreams`, for commands: a disk error rejects with `store_damaged` instead of being retried. */
  readonly readStreamsOnce: ReadStreams = (request) => this.#writer.readStreamsOnce(request as StreamRequest);
  readonly hurry: () => void;
  readonly #writer: StoreWriter;

  constructor(store: JournalDatabase, limits: LocalJournalLimits, services: LocalJournalDependencies) {
    const { clock, logger, pace = clock, flushPolicy = localFlushPolicy } = services;
    const time = new StoreTime(clock);
    const writer = new StoreWriter(
      store,
      { ...limits, coalesces: flushPolicy.bufferedBytesMax > 0 },
      { pace, logger, time },
    );
    super(writer, { clock, pace, time }, flushPolicy);
    if (writer.ledger !== undefined) this.claim = new CommitClaim(writer.ledger, null);
    this.#writer = writer;
    this.hurry = () => store.database.hurry?.();
  }

  /**
   * Passes all stored data to the visitor. Call once, before anything is recorded.
   * @param onRead called after each page with its number of entries; the scan waits for the result
   */
  async restore(visitor: StoreVisitor, onRead: PageRead = () => {}): Promise<void> {
    const { monotonicOf } = this;
    const entries: EntryVisitor = {
      ofSession: (_, bytes, start, end) => visitEntry(readEvent(bytes, start, end), visitor, monotonicOf),
      queue: (queue) => visitor.queue(queue),
      retained: (value) => visitEntry(readSingleEvent(value), visitor, monotonicOf),
      mark: (mark) => visitor.mark?.(mark),
      forwarded: (entry) => visitForwarded(entry, visitor, monotonicOf),
      delayed: (_shardIndex, value) => visitEntry(readSingleEvent(value), visitor, monotonicOf),
    };
    const found = await this.#writer.restore(entries, onRead);
    this.log.lastSession = found.lastSession;
    this.log.lastBody = found.lastBody;
    this.bodyNumbers.restored(found.freeBodies);
  }

  /** Call instead of {@link restore} to only read streams and convert timestamps. */
  async prepareReads(): Promise<void> {
    await this.#writer.resumeTime();
    // The streams have the history of the clock's steps.
    await this.readStreamsOnce({ kind: "watch", after: -1 });
  }

  /** Returns true if messages were in flight between shards at the last exit. Only a broker can deliver them. */
  hasForwarded(): Promise<boolean> {
    return this.#writer.hasForwarded();
  }
}
