import { type Timer, within } from "../../../foundation/base/mod.ts";
import { deleteRange } from "../engine/delete-range.ts";
import { EntryList } from "../engine/entries.ts";
import { KeySpace } from "../events/store-keys.ts";
import type { Catalog } from "./catalog.ts";
import type { QueueAudit } from "./queue-audit.ts";
import { StoredStream } from "./stored-stream.ts";
import type { RetentionRecord } from "./stream-retention.ts";
import type { StreamStoreDependencies } from "./stream-host.ts";
import { StreamRewriter } from "./stream-rewriter.ts";
import { dataSpaces, idKey, jsonValue, offsetKey, rangeOf, trimmedKey } from "./stream-values.ts";

/** Milliseconds between passes: after a commit, and otherwise. */
const busyMilliseconds = 100;
const idleMilliseconds = 1000;

const blocksPerDeletion = 256;

/** Commits wait for a pass, each for a limited time, once this much has expired during that pass. */
const expiredBytesMax = 16 * 1024 * 1024;
const stallMillisecondsMax = 1000;

/** Blocks verified per second (about 2 MB), and the pause between two verifications of a stream. */
const verifiedPerSecond = 64;
const verifyPauseMilliseconds = 86_400_000;

const blockSpaces: readonly KeySpace[] = [KeySpace.block, KeySpace.blockIndex];

/** The maintenance of one stream on this node. Times are monotonic milliseconds. */
interface Progress {
  deletedTo: number;
  /** The first offset in the stored {@link RetentionRecord}, as far as this run has written it. */
  recordedFirst: number;
  /** A lower bound of the end of the oldest stored block. */
  oldestEnd: number;
  verifiedTo: number;
  verifyAt: number;
  readonly rewriter: StreamRewriter;
}

/** Frees the disk space of expired, erased and deleted data, and verifies data in the background. */
export class StreamMaintenance {
  readonly #catalog: Catalog;
  readonly #dependencies: StreamStoreDependencies;
  readonly #progress = new WeakMap<StoredStream, Progress>();
  readonly #audit: QueueAudit;
  /** An audit can take seconds, so retention does not wait for it. */
  #isAuditing = false;
  #isStarted = false;
  #isEnabled = false;
  /** The running pass. */
  #running: Promise<void> | null = null;
  /** True if a commit has changed a destination since the last pass began. */
  #isBusy = false;
  #timer: Timer | null = null;
  #verifiedAt = -Infinity;
  /** Bytes that appends have pushed beyond the size limits since the last pass began. */
  #expiredBytes = 0;

  constructor(catalog: Catalog, dependencies: StreamStoreDependencies, audit: QueueAudit) {
    this.#audit = audit;
    this.#catalog = catalog;
    this.#dependencies = dependencies;
  }

  /** Maintenance runs once both this method and {@link enable} have been called. */
  start(): void {
    this.#isStarted = true;
    this.#schedule();
  }

  enable(): void {
    this.#isEnabled = true;
    this.#schedule();
  }

  stop(): void {
    this.#isStarted = false;
    this.#timer?.cancel();
  }

  changed(): void {
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#timer?.cancel();
    this.#timer = null;
    this.#schedule();
  }

  appended({ tail, retention }: StoredStream, bytes: number): void {
    if (retention.limits.bytesMax !== null && tail.counters.position > retention.limits.bytesMax)
      this.#expiredBytes += bytes;
  }

  /** True if commits should wait for {@link catchUp}. */
  get isBehind(): boolean {
    return this.#expiredBytes > expiredBytesMax;
  }

  /** Waits for the overdue work that is running, for a limited time. */
  async catchUp(): Promise<void> {
    await within(this.#dependencies.pace, stallMillisecondsMax, this.#running);
  }

  #schedule(): void {
    if (!this.#isStarted || !this.#isEnabled || this.#running !== null || this.#timer !== null) return;
    if (this.#catalog.committed.size + this.#catalog.deleted.size === 0) return;
    const milliseconds = this.#isBusy ? busyMilliseconds : idleMilliseconds;
    this.#timer = this.#dependencies.pace.after(milliseconds, () => {
      this.#running = this.#run().then(() => {
        this.#running = null;
        this.#schedule();
      });
    });
  }

  async #run(): Promise<void> {
    this.#timer = null;
    this.#expiredBytes = 0;
    this.#isBusy = false;
    if (!this.#isAuditing) void this.#runAudit();
    try {
      for (const id of this.#catalog.deleted) await this.#clear(id);
      const streams = [...this.#catalog.committed.values()].flatMap(({ data }) =>
        data instanceof StoredStream ? [data] : [],
      );
      for (const stream of streams) await this.#trim(stream);
      for (const stream of streams) if (await this.#progressOf(stream).rewriter.step()) this.#isBusy = true;
      await this.#verify(streams);
    } catch (error) {
      if (this.#isStarted) this.#dependencies.onMaintenanceFailed(error);
    }
  }

  async #runAudit(): Promise<void> {
    this.#isAuditing = true;
    await this.#audit.run().catch(this.#dependencies.onMaintenanceFailed);
    this.#isAuditing = false;
  }

  async #clear(id: number): Promise<void> {
    const { database } = this.#dependencies;
    for (const space of dataSpaces) await deleteRange(database, rangeOf(space, id));
    await database.write(new EntryList().delete(idKey(KeySpace.destination, id)), "later");
    this.#catalog.deleted.delete(id);
  }

  /** Deletes the blocks before the first retained message, and records that message's offset. */
  async #trim(stream: StoredStream): Promise<void> {
    const { database } = this.#dependencies;
    const { id, tail } = stream;
    const progress = this.#progressOf(stream);
    const first = await stream.first();
    while (progress.oldestEnd <= first.offset) {
      const { tailStart } = tail.committed;
      const summaries = await stream.blocks.summariesFrom(progress.deletedTo, blocksPerDeletion);
      const expired = summaries.filter(({ end }) => end <= first.offset);
      const kept = summaries[expired.length];
      const to = expired.at(-1)?.end ?? Math.max(progress.deletedTo, Math.min(first.offset, kept?.start ?? tailStart));
      stream.retention.trimmedTo = Math.max(stream.retention.trimmedTo, to);
      const batch = retentionBatch(stream, first.offset);
      for (const { end } of expired) for (const space of blockSpaces) batch.delete(offsetKey(space, id, end));
      await database.write(batch, "later");
      const listed = expired.reduce((sum, { start, end }) => sum + end - start, 0);
      // The index does not list a block whose entry is corrupt.
      for (const space of listed < to - progress.deletedTo ? blockSpaces : []) {
        const [gte, lt] = [offsetKey(space, id, progress.deletedTo + 1), offsetKey(space, id, to + 1)];
        await deleteRange(database, { gte, lt });
      }
      progress.deletedTo = to;
      progress.oldestEnd = kept?.end ?? to + 1;
      progress.recordedFirst = first.offset;
      if (expired.length === 0) break;
    }
    if (progress.recordedFirst >= first.offset) return;
    await database.write(retentionBatch(stream, first.offset), "later");
    progress.recordedFirst = first.offset;
  }

  /** Reads some blocks of one stream, which logs those that are corrupt. */
  async #verify(streams: readonly StoredStream[]): Promise<void> {
    const now = this.#dependencies.pace.now();
    const stream = streams.find((each) => this.#progressOf(each).verifyAt <= now);
    if (stream === undefined || now - this.#verifiedAt < 1000) return;
    this.#verifiedAt = now;
    const progress = this.#progressOf(stream);
    const next = await stream.verify(progress.verifiedTo, verifiedPerSecond);
    progress.verifiedTo = next ?? 0;
    if (next === null) progress.verifyAt = now + verifyPauseMilliseconds;
  }

  #progressOf(stream: StoredStream): Progress {
    let progress = this.#progress.get(stream);
    if (progress === undefined) {
      const now = this.#dependencies.pace.now();
      const rewriter = new StreamRewriter(stream, this.#dependencies.database);
      progress = { deletedTo: 0, recordedFirst: 0, oldestEnd: 1, verifiedTo: 0, verifyAt: now, rewriter };
      this.#progress.set(stream, progress);
    }
    return progress;
  }
}

function retentionBatch({ id, retention: { trimmedTo } }: StoredStream, first: number): EntryList {
  const record: RetentionRecord = { offset: trimmedTo, first };
  return new EntryList().putWithChecksum(trimmedKey(id), jsonValue(record));
}
