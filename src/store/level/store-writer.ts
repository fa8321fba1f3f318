import { type Clock, type Logger, Semaphore, type Timer, AkasaError } from "../../base/mod.ts";
import { applyEvents } from "../events/apply-events.ts";
import { BodyCounts } from "../events/body-counts.ts";
import { Redirects } from "../events/redirects.ts";
import { KeySpace, spaceStart } from "../events/store-keys.ts";
import type { JournalStatistics } from "../journal.ts";
import { type PackedValues, packValues } from "../packed-values.ts";
import type { QueueRequest } from "../stored-message.ts";
import { StoreTime, type TimeMark } from "../store-time.ts";
import { StreamHost } from "../streams/stream-host.ts";
import type { StreamRequest, StreamResponse } from "../streams/stream-request.ts";
import type { KeyChanges } from "../streams/stream-values.ts";
import { GarbageEstimate } from "./garbage-estimate.ts";
import type { BatchCounts, BatchTarget } from "./batch-target.ts";
import { type Database, isTableError } from "./open-database.ts";
import { codeOf } from "./data-folder.ts";
import { isOutOfSpace } from "./disk-reserve.ts";
import { unsyncedMarker } from "./files/unsynced-tail.ts";
import { LastWriteWins } from "./last-write-wins.ts";
import type { JournalDatabase } from "./level-store.ts";
import { LongReads } from "./long-reads.ts";
import { PageMemory } from "./page-memory.ts";
import { type QueuedMessage, type QueuesRequest, readAllQueues } from "./read-all-queues.ts";
import { readQueue } from "./read-queue.ts";
import { readForwardedPage, type ForwardedEntry, type ForwardedRequest } from "./read-forwarded.ts";
import {
  deleteBodies,
  type EntryVisitor,
  hasForwarded,
  hasMarks,
  type LastNumbers,
  noEntries,
  type PageRead,
  type Restored,
  readShardIndexes,
  scan,
} from "./restore.ts";
import { ValueChecksummer } from "./sealed-value.ts";
import type { SessionConflict, SessionDirectory } from "./session-directory.ts";
import { SessionSweeper } from "./session-sweeper.ts";
import { expiredKeys, readRetainedPage, type RetainedEntries } from "./stored-retained.ts";
import { readTimeMark, writeTimeMark } from "./time-record.ts";
import { WriteBatches } from "./write-batch.ts";

/** Dependencies of a {@link StoreWriter}. */
export interface WriterDependencies {
  /** Clock for disk waits. */
  readonly pace: Clock;
  readonly logger: Logger;
  /** Default: derived from `pace`. */
  readonly time?: StoreTime;
}

/** A segment of events that one shard has recorded. */
export interface TurnEvents {
  /** 0 if it is the only shard. */
  readonly shardIndex: number;
  readonly events: Buffer;
  /** False if the segment does not need an fsync. Default: true. */
  readonly fsync?: boolean;
}

/** Notifications from a {@link StoreWriter}. */
export interface StoreListener {
  /** A segment was submitted. */
  readonly stretch: (stretch: TurnEvents) => void;
  /** Called before `written`: reads now see the submitted segments. */
  readonly applied: () => void;
  /** The submitted segment creates a second session for a client. */
  readonly conflict: (conflict: SessionConflict) => void;
  /** The last batch is durable. */
  readonly written: () => void;
  /** Called before `written`, with the messages that the batch forwards to other shards. */
  readonly forwardedPage: (forwardedMessages: BatchTarget["forwardedMessages"]) => void;
  /** A write or a retry has failed. */
  readonly failing: () => void;
  /** `refuses`, `failing` or the store's size may have changed. */
  readonly state: () => void;
}

const nothing = (): void => {};

/** A listener that ignores everything. Spread it to handle only some notifications. */
export const noListener: StoreListener = {
  stretch: nothing,
  conflict: nothing,
  applied: nothing,
  written: nothing,
  forwardedPage: nothing,
  failing: nothing,
  state: nothing,
};

/** Database entries in key order. */
export type StoreEntries = readonly (readonly [key: Buffer, value: Buffer])[];

/** Limits of a {@link StoreWriter}. */
export interface LocalJournalLimits {
  /** Size on disk above which durable writes are rejected. */
  readonly storeBytesMax: number;
  /** True if a batch writes only the last change of each key, which pays off for batches that span minutes. */
  readonly coalesces?: boolean;
}

/**
 * Maximum concurrent queue reads: twice the number of reader threads. Each read holds blocks of many files, so more
 * reads would only use more memory.
 */
const readsMax = 8;

/** Entries copied per page. */
const entriesPerPage = 1000;

/** Retry interval while the store is failing. */
const retryMilliseconds = 1000;

/** Interval of progress messages during startup. */
const progressMilliseconds = 5000;

/** Interval at which the time record is rewritten. */
const timeRecordMilliseconds = 3_600_000;

/** Interval at which the store's size is measured. */
const measureMilliseconds = 1000;

/** Measurements that a store without changes skips in a row. Each one wakes the thread pool about twenty times. */
const skippedMeasuresMax = 30;

/**
 * Writes events to an embedded database: one write batch at a time, with at most one fsync each. A failed write is
 * retried until it succeeds.
 */
export class StoreWriter {
  readonly statistics: JournalStatistics = { commits: 0, committedBytes: 0, failures: 0, storeBytes: 0 };
  /** Set by the owner before the first write. */
  listener: StoreListener = noListener;
  /** Null outside a cluster. Set by the owner before {@link restore}. */
  directory: SessionDirectory | null = null;
  /** Time base of stored timestamps. Valid after {@link restore}. */
  readonly time: StoreTime;
  /** The stored time record; null until it has been read or written. */
  #timeMark: TimeMark | null = null;
  readonly #store: JournalDatabase;
  readonly #pace: Clock;
  readonly #logger: Logger;
  readonly #limits: LocalJournalLimits;
  readonly #counts: BatchCounts = {
    bodies: new BodyCounts(),
    forwardedMessages: { last: 0 },
    redirects: new Redirects(),
    batches: new WriteBatches(),
    sealer: new ValueChecksummer(),
  };
  readonly #sweeper: SessionSweeper;
  readonly #streams: StreamHost;
  readonly #longReads: LongReads;
  /** The stream writes of the current batch. A retry reuses them, so that its events are applied only once. */
  #streamChanges: KeyChanges | null = null;
  /** Resolves when the running writes of the streams' maintenance have ended. */
  #maintaining: Promise<void> | null = null;
  /** True from a failed write of the streams' maintenance until the database is reopened. */
  #hasMaintenanceFailed = false;
  /** The running reopen that no commit has asked for. */
  #recovering: Promise<void> | null = null;
  /** True from {@link write} until that batch is written. */
  #isWriting = false;
  /** Approximate size of the closed blocks of streams. */
  #blockBytes = 0;
  #flush: "now" | "later" = "now";
  /** True if the current batch belongs to a replica, whose log position must never get ahead of its data. */
  #isReplica = false;
  /** True if there has been an unsynced write since the last fsync. */
  #needsFsync = false;
  /**
   * True if a write has failed since the database was opened. Its log may end in a torn record, and recovery would not
   * find anything written after that record.
   */
  #isTorn = false;
  /** Counts the repairs that reads see only after a reopen. */
  #repairsForReopen = 0;
  /** Settles when reopening the failed database has finished; null if no reopen is running. */
  #reopening: Promise<void> | null = null;
  /** The pending write of the time record. A commit waits for its outcome. */
  #timeWrite: Promise<void> | null = null;
  #failing = false;
  /** True if writes fail because the disk is full. */
  #outOfRoom = false;
  #full = false;
  #closing = false;
  #measure: Timer;
  /** Measurements left to skip. Every write sets this to 0. */
  #measuresToSkip = 0;
  readonly #pages = new PageMemory();
  readonly #reads = new Semaphore(readsMax);
  readonly #garbage = new GarbageEstimate();
  #compacting: Promise<void> | null = null;
  /** True if the store was a replica and the next write detaches it from its log. */
  #leavesLog = false;
  /** Reads that wait for the store to recover. */
  #readers: (() => void)[] = [];

  constructor(store: JournalDatabase, limits: LocalJournalLimits, services: WriterDependencies) {
    this.#store = store;
    this.#limits = limits;
    this.#pace = services.pace;
    this.#logger = services.logger;
    this.time = services.time ?? new StoreTime(services.pace);
    this.#longReads = new LongReads(store, this.#logger);
    this.#sweeper = new SessionSweeper({
      database: () => this.#writableDatabase(),
      counts: this.#counts.bodies,
      pace: this.#pace,
      onDeleted: (keys) => {
        this.#measuresToSkip = 0;
        this.#garbage.deleted(keys);
      },
      onFailed: (error) => {
        // An AkasaError is corruption found by a read. Any other error may be a failed write.
        if (!(error instanceof AkasaError)) this.#isTorn = true;
        if (!this.#failing) this.#logger.warn("store cleanup of ended sessions failed", { error: codeOf(error) });
      },
    });
    this.#streams = new StreamHost({
      database: () => this.#store.database,
      maintain: (write) => {
        // Retention must continue without commits, which stop when the store is over its size limit.
        void this.#reopenIfTorn();
        const result = this.#maintain(write);
        this.#maintaining = Promise.all([this.#maintaining, result]).then(nothing);
        return result;
      },
      repairTables: async (lastSpace) => {
        const tables = await this.#store.repair(lastSpace);
        if (tables.some(({ needsReopen }) => needsReopen)) {
          this.#isTorn = true;
          this.#repairsForReopen++;
        }
        return tables.map(({ file }) => file);
      },
      onQueueDeleted: (entries) => this.#garbage.deleted(entries),
      time: this.time,
      pace: this.#pace,
      logger: this.#logger,
    });
    this.#measure = this.#pace.after(measureMilliseconds, () => this.#onMeasure());
  }

  get failing(): boolean {
    return this.#failing;
  }

  get refuses(): boolean {
    return this.#failing || this.#full;
  }

  /** True if the store has a stream or queue. Valid after {@link restore}. */
  get hasStreams(): boolean {
    return (this.#streams.store?.size ?? 0) > 0;
  }

  /** True if the store rejects writes for lack of space rather than because of another error. */
  get outOfRoom(): boolean {
    return this.#full || this.#outOfRoom;
  }

  /**
   * Passes all stored data to the visitor. Call once, before the first write.
   * @throws AkasaError `store_damaged`
   */
  async restore(visitor: EntryVisitor = noEntries, onPage: PageRead = () => {}): Promise<Restored> {
    await this.resumeTime();
    // An iterator also reads the first entries after its range, and the scan cannot be repeated.
    const firstOfStreams = { gte: spaceStart(KeySpace.piece), limit: 1 };
    await this.#store.guarded(() => this.#readRepairing(() => this.#store.database.keys(firstOfStreams).all()));
    const reporting = this.#withProgressLog(onPage);
    const tracking = this.#tracking(visitor);
    const found = await this.#store.guarded(() => scan(this.#store.database, tracking, this.#counts.bodies, reporting));
    await this.#deleteUnheld(found);
    this.#counts.forwardedMessages.last = found.lastForwarded;
    this.#leavesLog = found.position !== null;
    await this.#store.guarded(() => this.#readRepairing(() => this.#streams.restore()));
    this.#garbage.found(found.entries + (this.#streams.store?.queueEntries ?? 0));
    this.#sweeper.add([...found.orphans]);
    if (found.missingBodies > 0) {
      const messages = found.missingBodies;
      this.#logger.error("store is missing message bodies; messages lost", { messages });
    }
    await this.#recordTime();
    await this.#measureStore();
    this.#longReads.expectWrites();
    return found;
  }

  /** Returns a visitor that also rebuilds the session directory and the redirects. */
  #tracking(visitor: EntryVisitor): EntryVisitor {
    return {
      ofSession: (session, bytes, start, end) => {
        this.directory?.restore(bytes, start, end);
        visitor.ofSession(session, bytes, start, end);
      },
      forwarded: (entry) => {
        this.#counts.redirects.added(entry.number, entry.value, 0, entry.value.length);
        visitor.forwarded(entry);
      },
      queue: (queue) => visitor.queue(queue),
      retained: (...retained) => visitor.retained(...retained),
      mark: (mark) => visitor.mark(mark),
      delayed: (shardIndex, value) => visitor.delayed(shardIndex, value),
    };
  }

  /** Resolves when the store has applied all commits. A standalone store always has. */
  current(): Promise<void> {
    return Promise.resolve();
  }

  #withProgressLog(onPage: PageRead): PageRead {
    let entries = 0;
    let loggedAt = this.#pace.now();
    return (count) => {
      entries += count;
      const now = this.#pace.now();
      if (now - loggedAt >= progressMilliseconds) {
        loggedAt = now;
        this.#logger.info("reading the store", { entries });
      }
      return onPage(count);
    };
  }

  async #deleteUnheld({ unheld }: Restored): Promise<void> {
    try {
      await deleteBodies(this.#store.database, unheld);
    } catch {
      // The next commit reports the full or failing disk. The next startup finds these bodies again.
      this.#isTorn = true;
    }
  }

  /** Resumes the store's time base. {@link restore} calls this method if necessary. */
  async resumeTime(): Promise<void> {
    if (this.#timeMark !== null) return;
    this.#timeMark = await this.#store.guarded(() => readTimeMark(this.#store.database));
    if (this.#timeMark !== null) this.time.resume(this.#timeMark);
  }

  /** Deletes the time record, because it comes from a wrong clock. Call {@link resetTime} before the first write. */
  async discardTime(): Promise<void> {
    await this.#timeWrite;
    this.#timeMark = null;
    await this.#maintain((database) => database.del(spaceStart(KeySpace.time), { sync: true }));
  }

  /** Starts a new time base at the wall clock. */
  async resetTime(): Promise<void> {
    this.time.ahead = 0;
    if (!this.#isTorn) await this.#recordTime();
  }

  /** Passes a snapshot of the store to the visitor, without blocking writes. */
  scan(visitor: EntryVisitor, onPage: PageRead): Promise<LastNumbers> {
    return this.#longReads.run((database) => scan(database, visitor, new BodyCounts(), onPage));
  }

  /** The messages in the queues of all sessions. */
  queuedMessages(request: QueuesRequest): AsyncGenerator<readonly QueuedMessage[]> {
    return readAllQueues(this.#store.database, request);
  }

  /** Yields a snapshot of all entries for {@link LevelStore.fill}, without blocking writes. */
  copy(): AsyncGenerator<StoreEntries> {
    return this.#longReads.pages((database) => this.#entriesOf(database));
  }

  async *#entriesOf(database: Database): AsyncGenerator<StoreEntries> {
    const iterator = database.iterator({ fillCache: false, highWaterMarkBytes: 1 << 20 });
    // The log position comes last, because it marks the copy as complete.
    const isPosition = ([key]: StoreEntries[number]): boolean => key[0] === KeySpace.position;
    const position: StoreEntries[number][] = [];
    try {
      for (;;) {
        const entries = await iterator.nextv(entriesPerPage);
        if (entries.length === 0) break;
        position.push(...entries.filter(isPosition));
        const others = entries.filter((entry) => !isPosition(entry));
        if (others.length > 0) yield others;
      }
      if (position.length > 0) yield position;
    } finally {
      await iterator.close();
    }
  }

  /** Returns true if a session handoff between shards was in progress. */
  hasMarks(): Promise<boolean> {
    return this.#store.guarded(() => hasMarks(this.#store.database));
  }

  /** Returns true if a message forwarded between shards is undelivered. */
  hasForwarded(): Promise<boolean> {
    return this.#store.guarded(() => hasForwarded(this.#store.database));
  }

  /** Reports the index of each session's shard, or null if there was only one shard. */
  async presences(report: (session: number, shardIndex: number | null) => void): Promise<void> {
    await this.#longReads.run((database) => readShardIndexes(database, report));
  }

  /**
   * Commits segments in order, as one batch. No other write may be in progress.
   * @param replicaFlush given by a replica: `later` skips the fsync, because a replicated log also has the events.
   *   Otherwise the batch is fsynced if one of its segments needs it.
   */
  write(segments: readonly TurnEvents[], replicaFlush?: "now" | "later"): void {
    this.#isWriting = true;
    this.#isReplica = replicaFlush !== undefined;
    this.#flush = replicaFlush ?? (segments.every(({ fsync }) => fsync === false) ? "later" : "now");
    for (const stretch of segments) {
      this.directory?.apply(stretch.events, stretch.shardIndex, this.listener.conflict);
      this.listener.stretch(stretch);
    }
    if (this.#timeWrite === null && !this.#isTorn) this.#attempt(segments, null);
    else void this.#attemptWhenWritable(segments);
  }

  /** Reads from a session's queue; see `EventSink`. */
  async readQueue(request: QueueRequest): Promise<PackedValues> {
    const values = await this.#readWithRetry(() => this.#reads.run(() => readQueue(this.#store.database, request)));
    return packValues(values, (size) => this.#pages.take(size));
  }

  /** Reads streams or queues; see `ReadStreams`. */
  readStreams(request: StreamRequest): Promise<StreamResponse> {
    return this.#readWithRetry(() => this.#streams.read(request));
  }

  /** Like {@link readStreams}, but does not wait for a failing disk. @throws AkasaError `store_damaged` */
  readStreamsOnce(request: StreamRequest): Promise<StreamResponse> {
    return this.#store.guarded(() => this.#readRepairing(() => this.#streams.read(request)));
  }

  /** Releases a result of {@link readQueue} for reuse. */
  recycle(values: PackedValues): void {
    this.#pages.giveBack(values);
  }

  async #readWithRetry<T>(read: () => Promise<T>): Promise<T> {
    for (let isLogged = false; ; isLogged = true) {
      try {
        return await this.#readRepairing(read);
      } catch (error) {
        if (this.#closing || (error instanceof AkasaError && !this.#failing)) throw error;
        // A failing store has already been logged.
        if (!isLogged && !this.#failing) {
          const text = error instanceof Error ? error.message : String(error);
          this.#logger.error("store read failed; delivery paused, retrying", { error: text });
        }
        await this.#waitForRecovery();
      }
    }
  }

  /** Repeats a read if LevelDB could not parse a table, or if a repair has replaced a table during the read. */
  async #readRepairing<T>(read: () => Promise<T>): Promise<T> {
    const repairs = this.#repairsForReopen;
    if (this.#recovering !== null) await this.#recovering;
    try {
      const result = await read();
      if (repairs === this.#repairsForReopen) return result;
    } catch (error) {
      if (isTableError(error)) await this.#streams.repair(KeySpace.block);
      else if (repairs === this.#repairsForReopen) throw error;
    }
    await this.#reopenIfTorn();
    return read();
  }

  /** Reads messages forwarded to a shard: see {@link readForwardedPage}. */
  readForwardedPage(request: ForwardedRequest): Promise<readonly ForwardedEntry[]> {
    return this.#readWithRetry(() => readForwardedPage(this.#store.database, request));
  }

  /** Reads stored retained messages: see {@link readRetainedPage}. */
  readRetainedPage(after: Buffer | null): Promise<RetainedEntries> {
    return this.#readWithRetry(() => readRetainedPage(this.#store.database, after));
  }

  /** Resolves when no cleanup of ended sessions is running. */
  swept(): Promise<void> {
    return this.#sweeper.settled();
  }

  /**
   * Closes the store. Unwritten events are lost.
   * @param hasLog true if a replicated log also has the events, so nothing is lost
   */
  async close({ hasLog = false }: { readonly hasLog?: boolean } = {}): Promise<void> {
    if (this.#closing) return;
    this.#closing = true;
    this.#measure.cancel();
    this.#wakeReaders();
    this.#streams.close();
    await this.#sweeper.close();
    await this.#maintaining;
    await this.#streams.repaired();
    await this.#compacting;
    await this.#timeWrite;
    await this.#reopening;
    if (this.#timeMark !== null && !this.#isTorn) await this.#recordTime();
    if (this.#timeMark !== null) await this.#store.keepReserve?.();
    await this.#store.close();
    if (this.#failing && !hasLog) this.#logger.error("store still failing at shutdown; unwritten data lost");
  }

  /** Returns the database for writes outside commits. Throws if it must be reopened first. */
  #writableDatabase(): Database {
    if (this.#isTorn) throw new Error("the database must be reopened");
    return this.#store.database;
  }

  async #maintain(write: (database: Database) => Promise<void>): Promise<boolean> {
    if (this.#isTorn || this.#closing) return false;
    try {
      await write(this.#store.database);
      return true;
    } catch (error) {
      this.#isTorn = true;
      this.#hasMaintenanceFailed = true;
      if (!this.#failing) this.#logger.warn("stream maintenance write failed; retrying", { error: codeOf(error) });
      if (isTableError(error)) void this.#streams.repair(KeySpace.block);
      return false;
    } finally {
      this.#measuresToSkip = 0;
    }
  }

  /** Reopens the database if that is needed and no commit is about to do it. */
  async #reopenIfTorn(): Promise<void> {
    if (!this.#isTorn || this.#isWriting) return;
    this.#recovering ??= this.#reopenWhenIdle()
      .catch(() => {
        // The next commit reports the full or failing disk.
      })
      .finally(() => (this.#recovering = null));
    await this.#recovering;
  }

  /** After a failed fsync, the database rejects all writes until it is reopened. */
  async #reopenWhenIdle(): Promise<void> {
    await this.#sweeper.settled();
    await this.#compacting;
    await this.#maintaining;
    await this.#streams.repaired();
    await this.#reopen();
  }

  async #attemptWhenWritable(segments: readonly TurnEvents[]): Promise<void> {
    await this.#timeWrite;
    if (this.#isTorn) await this.#retry(segments, null);
    else this.#attempt(segments, null);
  }

  #attempt(segments: readonly TurnEvents[], failed: BatchTarget | null): void {
    const target = this.#store.target(this.#counts, failed);
    // The marker also keeps the batch from being empty, in which case LevelDB would skip the fsync.
    if (this.#needsFsync) target.delete(unsyncedMarker);
    // These events are not in the replicated log, so the stored position is no longer valid.
    if (this.#leavesLog) target.delete(spaceStart(KeySpace.position));
    const coalescing = this.#limits.coalesces === true ? new LastWriteWins(target) : null;
    for (const { events } of segments) applyEvents(events, coalescing ?? target);
    coalescing?.finish();
    const hasStreams = target.streamEvents === "own" || (target.streamEvents !== null && this.#streams.store !== null);
    (target.hasExpired || hasStreams ? this.#writeAfterReads(segments, target, hasStreams) : this.#write(target)).then(
      () => {
        // Recovery would not find this batch behind the torn record of a concurrent write.
        if (this.#hasMaintenanceFailed) this.#failed(segments, target, new Error("stream maintenance has failed"));
        else this.#done(segments, target);
      },
      (error: unknown) => this.#failed(segments, target, error),
    );
  }

  /** Writes a batch with events whose effects depend on stored data. */
  async #writeAfterReads(segments: readonly TurnEvents[], target: BatchTarget, hasStreams: boolean): Promise<void> {
    const batch = segments.map(({ events }) => events);
    if (target.hasExpired) for (const key of await expiredKeys(this.#store.database, batch)) target.delete(key);
    if (hasStreams) this.#streamChanges ??= await (await this.#streams.load()).apply(segments);
    for (const [key, value] of this.#streamChanges ?? []) {
      if (value === null) target.delete(key);
      else target.put(key, value, 0, value.length);
    }
    await this.#write(target);
  }

  #write(target: BatchTarget): Promise<void> {
    const flush = this.#flush;
    if (flush === "now" && !this.#needsFsync) return target.write(flush);
    return this.#writeInOrder(target, flush);
  }

  /**
   * A batch's fsync covers only the current log file. Earlier unsynced writes may be in an older file, and must not be
   * missing after a power loss: on a replica if this batch survives, and elsewhere once it is acknowledged.
   */
  async #writeInOrder(target: BatchTarget, flush: "now" | "later"): Promise<void> {
    if (flush === "now" && this.#isReplica) await this.#store.flush?.();
    await target.write(flush);
    if (flush === "now" && !this.#isReplica) await this.#store.flush?.("older");
    this.#needsFsync = flush === "later";
  }

  #done(segments: readonly TurnEvents[], target: BatchTarget): void {
    this.#isWriting = false;
    this.#leavesLog = false;
    if (this.#streamChanges !== null) this.#streams.store?.commit();
    this.#streamChanges = null;
    this.statistics.commits++;
    this.#measuresToSkip = 0;
    for (const { events } of segments) this.statistics.committedBytes += events.length;
    this.#garbage.changed(target.added, target.deleted);
    if (this.#failing) {
      this.#failing = false;
      this.#outOfRoom = false;
      this.#logger.info("store recovered; accepting durable writes");
      this.#wakeReaders();
      this.#sweeper.start();
      this.listener.state();
    }
    if (target.ended.length > 0) this.#sweeper.add(target.ended);
    this.listener.applied();
    if (target.forwardedMessages.length > 0) this.listener.forwardedPage(target.forwardedMessages);
    this.listener.written();
  }

  #failed(segments: readonly TurnEvents[], target: BatchTarget | null, error: unknown): void {
    // The store was closed while the batch was reading. The replicated log still has the events.
    if (this.#closing && this.#isReplica) return;
    this.statistics.failures++;
    this.#isTorn = true;
    this.#outOfRoom = isOutOfSpace(error);
    if (!this.#failing) {
      this.#failing = true;
      this.#logger.error("store write failed; rejecting durable writes", {
        error: error instanceof Error ? error.message : String(error),
      });
      this.listener.state();
    }
    this.listener.failing();
    // A compaction that meets a corrupt table fails all later writes.
    if (isTableError(error)) void this.#streams.repair(KeySpace.block);
    this.#pace.after(retryMilliseconds, () => void this.#retry(segments, target));
  }

  async #retry(segments: readonly TurnEvents[], failed: BatchTarget | null): Promise<void> {
    if (this.#closing) return;
    try {
      await this.#recovering;
      await this.#reopenWhenIdle();
    } catch (error) {
      this.#failed(segments, failed, error);
      return;
    }
    this.#attemptIfOpen(segments, failed);
  }

  /** The store may have been closed during the reopen. */
  #attemptIfOpen(segments: readonly TurnEvents[], failed: BatchTarget | null): void {
    if (!this.#closing) this.#attempt(segments, failed);
  }

  /** {@link close} waits for the reopen: a database that opened afterwards would keep its lock. */
  async #reopen(): Promise<void> {
    if (this.#closing) return;
    const reopening = this.#store.reopen();
    this.#reopening = reopening.catch(() => {
      // The caller receives the error.
    });
    await reopening;
    this.#reopening = null;
    this.#isTorn = false;
    this.#hasMaintenanceFailed = false;
  }

  /** Writes the time record, so that the next run can interpret stored timestamps even after a crash. */
  async #recordTime(): Promise<void> {
    const mark = this.time.mark();
    this.#timeWrite = writeTimeMark(this.#store.database, mark).then(
      () => {
        this.#timeMark = mark;
      },
      () => {
        // The next commit reports the full or failing disk. The record is retried after recovery.
        this.#isTorn = true;
      },
    );
    await this.#timeWrite;
    this.#timeWrite = null;
  }

  #recordTimeIfDue(): Promise<void> | null {
    const mark = this.#timeMark;
    if (mark === null || this.#isTorn || this.#timeWrite !== null) return null;
    const isCurrent = !this.time.hasJumpedSince(mark) && this.time.now() < mark.stored + timeRecordMilliseconds;
    return isCurrent ? null : this.#recordTime();
  }

  #waitForRecovery(): Promise<void> {
    return new Promise((resolve) => {
      this.#readers.push(resolve);
      // Also retry on a timer, because there may be no write that detects the recovery.
      this.#pace.after(retryMilliseconds, resolve);
    });
  }

  #wakeReaders(): void {
    const readers = this.#readers;
    this.#readers = [];
    for (const wake of readers) wake();
  }

  #onMeasure(): void {
    if (this.#closing) return;
    this.#compactWhenQuiet();
    if (this.#failing || this.#full || this.#compacting !== null) this.#measuresToSkip = 0;
    void Promise.all([this.#measuresToSkip-- > 0 ? null : this.#checkDisk(), this.#recordTimeIfDue()]).then(() => {
      if (!this.#closing) this.#measure = this.#pace.after(measureMilliseconds, () => this.#onMeasure());
    });
  }

  async #checkDisk(): Promise<void> {
    const before = this.statistics.storeBytes;
    this.#measuresToSkip = this.#compacting === null ? skippedMeasuresMax : 0;
    await Promise.all([this.#measureStore(), this.#store.keepReserve?.()]);
    // LevelDB compacts in the background, so the size may keep changing after the last write.
    if (this.statistics.storeBytes !== before) this.#measuresToSkip = 0;
  }

  async #measureStore(): Promise<void> {
    const bytes = await this.#store.size();
    if (this.hasStreams) this.#blockBytes = await this.#measureBlocks();
    const changed = this.statistics.storeBytes !== bytes;
    this.statistics.storeBytes = bytes;
    const full = bytes > this.#limits.storeBytesMax;
    if (full !== this.#full) {
      this.#full = full;
      const fields = { bytes, limit: this.#limits.storeBytesMax };
      if (full) this.#logger.error("store size limit reached; rejecting durable writes", fields);
      else this.#logger.info("store below size limit; accepting durable writes", fields);
    }
    if (changed) this.listener.state();
  }

  #measureBlocks(): Promise<number> {
    const size = this.#store.database.approximateSize(spaceStart(KeySpace.blockIndex), spaceStart(KeySpace.block + 1));
    // The database is closed while it is being reopened.
    return size.catch(() => this.#blockBytes);
  }

  /** Compacts after a backlog has drained, because deleted keys occupy space until then. */
  #compactWhenQuiet(): void {
    if (this.#isTorn || this.#compacting !== null) return;
    if (!this.#garbage.isDue(Math.max(0, this.statistics.storeBytes - this.#blockBytes), this.#full)) return;
    this.#compacting = this.#store.compact().then(
      () => {
        this.#compacting = null;
      },
      () => {
        // The next commit shows whether the disk is still failing.
        this.#isTorn = true;
        this.#compacting = null;
      },
    );
  }
}
