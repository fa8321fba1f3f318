import { AkasaError, assert, coalesced, freeBuffer, type Timer } from "../../../foundation/base/mod.ts";
import {
  type EntryVisitor,
  inboxBodyBytes,
  isFailing,
  type JournalStatistics,
  type LastNumbers,
  loadSessionDirectory,
  type LogPosition,
  noEntries,
  noListener,
  type PackedValues,
  type PageRead,
  positionEvent,
  type QueueRequest,
  type SessionDirectory,
  type SharedWriter,
  type StoreListener,
  type StoreState,
  type StoreWriter,
  type StreamRequest,
  type StreamResponse,
  type TurnEvents,
  withoutQuorum,
} from "../../../storage/store/mod.ts";
import type { LogRecord, NodeLog } from "./node-log.ts";
import { OwnRecords, type OwnRecordsOptions, type RecordHead } from "./own-records.ts";
import type { NodeRecord } from "./record-bytes.ts";

/** Options of a {@link ReplicatedWriter}. */
export interface ReplicatedWriterOptions extends OwnRecordsOptions {
  readonly log: Pick<NodeLog, "append" | "follow" | "end" | "close" | "isFull" | "skipTo" | "checkProgress">;
  /** Identifies the log. */
  readonly logId: bigint;
  /** The local database, to which the log is applied. */
  readonly replica: StoreWriter;
  /** True for an external etcd, which may compact records that no replica has flushed. Default: false. */
  readonly isExternal?: boolean;
  /** An empty directory, for simulations, which must not wait for its code. Default: a new directory. */
  readonly directory?: SessionDirectory;
}

/** Reading the log pauses while more than this many bytes wait to be applied. */
const waitingBytesMax = 4 * 1024 * 1024;

/** Interval between fsyncs of the local database. The log can be compacted up to the last fsync. */
const flushMilliseconds = 5000;

/** With an external etcd, the time after which an applied record is flushed. */
const externalFlushMilliseconds = 250;

/** A received record that has not been applied yet. */
interface Arrived extends Pick<LogRecord, "memory"> {
  readonly position: number;
  /** Null for a fence, and for an entry that only stores the position. */
  readonly record: NodeRecord | null;
  readonly bytes: number;
}

/** A caller that waits until this node has applied or flushed the log up to a position. */
interface Waiting {
  readonly needsFlush: boolean;
  readonly position: number;
  readonly resolve: () => void;
}

/**
 * The store writer of a storage node. It appends the events of the local shards to the replicated log, and applies the
 * records of all nodes to the local database in log order. A write completes when a quorum has committed it and this
 * node has applied it, so the database contains everything that a shard knows. While the database cannot be written,
 * the commit alone completes a write, and readers wait.
 */
export class ReplicatedWriter implements SharedWriter {
  listener: StoreListener = noListener;
  /** Returns the highest session and body numbers assigned so far, on any node. Set by the owner. */
  given: () => Pick<LastNumbers, "lastSession" | "lastBody"> = () => this.#last;
  /**
   * Resolves when this node has applied every record that was in the log at the time of the call. Rejects once closed.
   */
  readonly current: () => Promise<void> = coalesced(() => this.#reachEnd());
  /** Header of the latest record received from each node, by node index. */
  readonly heads: Map<number, RecordHead> = new Map();
  readonly directory: SessionDirectory;
  readonly local: SharedWriter["local"];
  readonly #options: ReplicatedWriterOptions;
  /** The values of {@link given} that the database contains. */
  #last: Pick<LastNumbers, "lastSession" | "lastBody"> = { lastSession: 0, lastBody: 0 };
  readonly #own: OwnRecords;
  #arrived: Arrived[] = [];
  #applying: readonly Arrived[] = [];
  #position = 0;
  /** Log position that has been flushed to disk; 0 until this incarnation's first flush. */
  #flushed = 0;
  #flushedAt = -Infinity;
  /** True while the batch being applied includes an fsync. */
  #flushes = false;
  #flushTimer: Timer | null = null;
  #waiting: Waiting[] = [];
  /** Resumes reading the log after it was paused to limit memory use. */
  #resume: (() => void) | null = null;
  #closed = false;

  private constructor(options: ReplicatedWriterOptions, directory: SessionDirectory) {
    this.#options = options;
    this.local = options.replica;
    this.#own = new OwnRecords(options, {
      answered: () => this.#commitWithoutDisk(),
      state: () => this.listener.state(),
    });
    this.directory = directory;
    options.replica.directory = this.directory;
    options.replica.listener = {
      conflict: (conflict) => this.listener.conflict(conflict),
      submitted: (segment) => this.listener.submitted(segment),
      applied: () => this.listener.applied(),
      written: () => this.#applied(),
      forwardedPage: (forwardedMessages) => this.listener.forwardedPage(forwardedMessages),
      failing: () => this.listener.failing(),
      state: () => {
        this.#commitWithoutDisk();
        this.listener.state();
      },
    };
  }

  /**
   * Reads the local database. Call {@link follow} next.
   * @throws AkasaError `store_damaged`; `config_invalid` if the data does not belong to this cluster
   */
  static async open(options: ReplicatedWriterOptions, path: string): Promise<ReplicatedWriter> {
    const writer = new ReplicatedWriter(options, options.directory ?? new (await loadSessionDirectory())());
    try {
      await writer.#read(path);
    } catch (error) {
      await options.replica.close();
      throw error;
    }
    return writer;
  }

  /** Like {@link open}, for a replica that never appends, and therefore needs neither a lease nor peers. */
  static openPassive(
    options: Pick<ReplicatedWriterOptions, "log" | "logId" | "replica" | "clock" | "logger">,
    path: string,
  ): Promise<ReplicatedWriter> {
    const frames = { sent: () => [], arrived: () => null };
    return ReplicatedWriter.open({ ...options, run: "", frames, onFenced: () => {} }, path);
  }

  async #read(path: string): Promise<void> {
    const options = this.#options;
    let others = 0;
    const count = (): void => void others++;
    const visitor = { ...noEntries, retained: count, delayed: count };
    const { position, lastSession, lastBody } = await options.replica.restore(visitor);
    const hasData = lastSession + lastBody + others > 0 || options.replica.hasStreams;
    if (position === null ? hasData : position.log !== options.logId) {
      throw foreignData(path, position);
    }
    this.#last = { lastSession, lastBody };
    this.#position = position?.position ?? 0;
  }

  get statistics(): JournalStatistics {
    return this.local.statistics;
  }

  get state(): StoreState {
    const { state } = this.local;
    return this.#closed || this.#own.isQuorumLost ? withoutQuorum(state) : state;
  }

  /** True while writes to the local disk fail, regardless of the quorum. */
  get storeFails(): boolean {
    return isFailing(this.local.state);
  }

  /** The log position that this node has applied. */
  get position(): number {
    return this.#position;
  }

  /** The log position flushed to disk, up to which this node allows compaction; 0 if unknown. */
  get flushed(): number {
    return this.#flushed;
  }

  /**
   * Starts applying the log, and resolves when this node has caught up.
   * @param onLost called if the log cannot be followed any more. If that happens while catching up, the promise
   * rejects.
   */
  follow(onLost: (reason: string) => void): Promise<void> {
    const lost = Promise.withResolvers<never>();
    this.#options.log.follow(this.#position, {
      onRecord: (record) => this.#take(record),
      onLost: (reason) => {
        onLost(reason);
        lost.reject(new Error(reason));
      },
    });
    return Promise.race([this.current(), lost.promise]);
  }

  /** See `NodeLog.checkProgress`. */
  checkProgress(end: number): void {
    this.#options.log.checkProgress(end);
  }

  /**
   * Resolves when everything applied so far is flushed to disk. Never resolves if the disk keeps failing.
   * @param state the log's end at an etcd revision. A replica that has reached that end advances its position to the
   * revision, so that etcd's history can be compacted although no records are appended.
   */
  flush(state: { readonly end: number; readonly revision: number } | null): Promise<void> {
    if (this.#closed) return Promise.resolve();
    const isIdle = this.#applying.length === 0 && this.#arrived.length === 0;
    const skips = isIdle && state !== null && this.#position >= state.end;
    const position = skips ? Math.max(this.#position, state.revision) : this.#position;
    if (position <= this.#flushed) return Promise.resolve();
    if (skips) this.#options.log.skipTo(position);
    this.#flushedAt = -Infinity;
    const flushed = new Promise<void>((resolve) => void this.#waiting.push({ needsFlush: true, position, resolve }));
    if (isIdle) this.#arrived.push({ position, record: null, bytes: 0 });
    this.#applyNext();
    return flushed;
  }

  write(segments: readonly TurnEvents[]): void {
    this.#own.append(segments);
  }

  /** Resolves when everything passed to {@link write} so far is in the log or can never get there. */
  appended(): Promise<void> {
    return this.#own.appended();
  }

  async restore(visitor: EntryVisitor, onPage: PageRead = () => {}): Promise<LastNumbers> {
    return this.local.scan(visitor, onPage);
  }

  async scan(visitor: EntryVisitor, onPage: PageRead): Promise<LastNumbers> {
    // A successor must see everything that its predecessor on another node recorded.
    await this.current();
    return this.local.scan(visitor, onPage);
  }

  async readQueue(request: QueueRequest): Promise<PackedValues> {
    // The queue of a session from another node must include everything recorded there.
    await this.current();
    return this.local.readQueue(request);
  }

  async readStreams(request: StreamRequest): Promise<StreamResponse> {
    // While the disk is failing, this node's own commits complete without being applied.
    if (request.consistency === "all" || (request.consistency === "own" && this.storeFails)) await this.current();
    return this.local.readStreams(request);
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#flushTimer?.cancel();
    this.#own.close();
    this.#resume?.();
    // Wake up callers that are waiting for a commit.
    this.listener.state();
    await this.local.close({ hasLog: true });
  }

  /** Queues a log record for applying. The next record is delivered when the promise resolves. */
  async #take({ position, node, bytes, memory }: LogRecord): Promise<void> {
    const record = bytes.length === 0 ? null : this.#own.protocol.readRecord(bytes);
    if (record !== null) {
      this.heads.set(node, { run: record.run, sent: record.sent });
      await this.#options.frames.arrived(node, record);
    }
    const copiedBytes = record?.segments.reduce((sum, { events }) => sum + inboxBodyBytes(events), 0) ?? 0;
    const previous = (this.#arrived.at(-1) ?? this.#applying.at(-1))?.position ?? this.#position;
    // One transaction can fence several nodes, so fences can share a position.
    assert(record === null || position > previous, "records are applied once, in log order");
    this.#arrived.push({ position, record, bytes: bytes.length + copiedBytes, memory });
    this.#applyNext();
    if (this.#arrived.reduce((sum, each) => sum + each.bytes, 0) <= waitingBytesMax) return;
    await new Promise<void>((resolve) => {
      this.#resume = resolve;
    });
  }

  #applyNext(): void {
    if (this.#applying.length > 0 || this.#arrived.length === 0) return;
    const { replica, clock, logId } = this.#options;
    this.#applying = this.#arrived;
    this.#arrived = [];
    this.#resume?.();
    this.#resume = null;
    const segments = this.#applying.flatMap(({ record }) => record?.segments ?? []);
    const position = this.#applying.at(-1)?.position ?? 0;
    const { lastSession, lastBody } = this.given();
    this.#last = {
      lastSession: Math.max(lastSession, this.#last.lastSession),
      lastBody: Math.max(lastBody, this.#last.lastBody),
    };
    const isDue = clock.now() - this.#flushedAt >= flushMilliseconds;
    if (isDue) this.#flushedAt = clock.now();
    replica.write(
      [...segments, { shardIndex: 0, events: positionEvent({ log: logId, position, ...this.#last }) }],
      isDue ? "now" : "later",
    );
    this.#flushes = isDue;
  }

  #applied(): void {
    const applied = this.#applying;
    this.#applying = [];
    for (const { memory } of applied) if (memory !== undefined) freeBuffer(memory);
    this.#position = applied.at(-1)?.position ?? this.#position;
    if (this.#flushes) this.#flushed = this.#position;
    assert(this.#flushed <= this.#position, "a node allows the compaction only of records that it has applied");
    const isReached = (each: Waiting): boolean => each.position <= (each.needsFlush ? this.#flushed : this.#position);
    for (const { resolve } of this.#waiting.filter(isReached)) resolve();
    this.#waiting = this.#waiting.filter((each) => !isReached(each));
    if (applied.some(({ record }) => record !== null && this.#own.isPending(record))) this.#committed();
    // A flush was requested during a batch without an fsync, and no record has followed.
    if (this.#waiting.some(({ needsFlush }) => needsFlush) && this.#arrived.length === 0 && !this.#closed)
      this.#arrived.push({ position: this.#position, record: null, bytes: 0 });
    if (this.#options.isExternal === true) this.#flushSoon();
    this.#applyNext();
  }

  #flushSoon(): void {
    if (this.#flushTimer !== null || this.#position <= this.#flushed || this.#closed) return;
    this.#flushTimer = this.#options.clock.after(externalFlushMilliseconds, () => {
      this.#flushTimer = null;
      void this.flush(null);
    });
  }

  /**
   * Completes a write that is in the log but cannot be applied. A session handoff waits briefly for every node's
   * pending writes, so a node with a full disk must keep committing, or it would delay all handoffs in the cluster.
   */
  #commitWithoutDisk(): void {
    if (this.#own.isLogged && this.storeFails) this.#committed();
  }

  #committed(): void {
    this.#own.committed();
    this.listener.written();
  }

  /** Resolves when this node has applied the log up to its current end. */
  async #reachEnd(): Promise<void> {
    const end = await this.#options.log.end();
    if (end <= this.#position) return;
    await new Promise<void>((resolve) => void this.#waiting.push({ needsFlush: false, position: end, resolve }));
  }
}

/**
 * The error for a data directory that does not belong to this cluster.
 * @param position the directory's log position; null for the data of a standalone broker
 */
export function foreignData(path: string, position: Pick<LogPosition, "log"> | null): AkasaError {
  const whose = position === null ? "a standalone broker" : "another cluster";
  const lost =
    position === null
      ? "; to move the data into a new cluster, use akasa cluster restore"
      : "; if that cluster is permanently lost, use akasa cluster recover";
  return new AkasaError(
    "config_invalid",
    `data_dir: ${path} contains the data of ${whose}: use a different data_dir${lost}`,
  );
}
