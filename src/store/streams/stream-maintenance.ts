import type { Timer } from "../../base/mod.ts";
import { KeySpace, spaceStart } from "../events/store-keys.ts";
import { clearRange } from "../level/clear-range.ts";
import { type Database, isTableError } from "../level/open-database.ts";
import { ValueChecksummer } from "../level/sealed-value.ts";
import type { Catalog } from "./catalog.ts";
import { StoredStream } from "./stored-stream.ts";
import type { StreamStoreDependencies } from "./stream-host.ts";
import { idKey, jsonValue, offsetKey, rangeOf, trimmedKey } from "./stream-values.ts";

/** Milliseconds between passes: after a commit, and otherwise. */
const busyMilliseconds = 100;
const idleMilliseconds = 1000;

const blocksPerDeletion = 256;

/**
 * Deleted blocks occupy the disk until they are compacted. That is due when they take a quarter of their stream's size,
 * and such streams have this much garbage together.
 */
const garbageBytesMin = 4 * 1024 * 1024;
const liveFactor = 4;

/**
 * A busy store accepts writes faster than it frees space. Commits therefore wait, each for a limited time, while the
 * streams together have this much garbage beyond half their sizes, or this much has expired during one pass.
 */
const excessBytesMax = 16 * 1024 * 1024;
const stallMillisecondsMax = 1000;

/** Rewriting a stream of up to this size is cheaper than a separate compaction. */
const smallStreamBytes = 1024 * 1024;

/** Less garbage is compacted after this time. */
const garbageMilliseconds = 60_000;

/** Blocks verified per second (about 2 MB), and the pause between two verifications of a stream. */
const verifiedPerSecond = 64;
const verifyPauseMilliseconds = 86_400_000;

/** The key spaces that hold a destination's data. */
const dataSpaces: readonly KeySpace[] = [
  KeySpace.delivery,
  KeySpace.queueMessage,
  KeySpace.deadLetter,
  KeySpace.piece,
  KeySpace.blockIndex,
  KeySpace.block,
];

const blockSpaces: readonly KeySpace[] = [KeySpace.block, KeySpace.blockIndex];

/** The maintenance of one stream on this node. Times are monotonic milliseconds. */
interface Progress {
  deletedTo: number;
  /** A lower bound of the end of the oldest stored block. */
  oldestEnd: number;
  liveBytes: number;
  garbageBytes: number;
  verifiedTo: number;
  verifyAt: number;
}

/** Frees the disk space of expired blocks and deleted destinations, and verifies blocks in the background. */
export class StreamMaintenance {
  readonly #catalog: Catalog;
  readonly #dependencies: StreamStoreDependencies;
  readonly #progress = new WeakMap<StoredStream, Progress>();
  #isStarted = false;
  #isEnabled = false;
  /** The running pass. */
  #running: Promise<void> | null = null;
  /** True if a commit has changed a destination since the last pass began. */
  #isBusy = false;
  #timer: Timer | null = null;
  #verifiedAt = -Infinity;
  #compactedAllAt: number;
  /** The running compaction. Deletions continue meanwhile, so that it does not rewrite expired blocks. */
  #compacting: Promise<void> | null = null;
  #excessBytes = 0;
  /** Bytes that appends have pushed beyond the size limits since the last pass began. */
  #expiredBytes = 0;

  constructor(catalog: Catalog, dependencies: StreamStoreDependencies) {
    this.#catalog = catalog;
    this.#dependencies = dependencies;
    this.#compactedAllAt = dependencies.pace.now();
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
    if (retention.bytesMax !== null && tail.counters.position > retention.bytesMax) this.#expiredBytes += bytes;
  }

  /** True if commits should wait for {@link catchUp}. */
  get isBehind(): boolean {
    return Math.max(this.#excessBytes, this.#expiredBytes) > excessBytesMax;
  }

  /** Waits for the overdue work that is running, for a limited time. */
  async catchUp(): Promise<void> {
    const timeout = Promise.withResolvers<void>();
    const timer = this.#dependencies.pace.after(stallMillisecondsMax, timeout.resolve);
    if (this.#expiredBytes > excessBytesMax) await Promise.race([this.#running, timeout.promise]);
    if (this.#excessBytes > excessBytesMax) await Promise.race([this.#compacting, timeout.promise]);
    timer.cancel();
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
    try {
      for (const id of this.#catalog.deleted) await this.#clear(id);
      const streams = [...this.#catalog.committed.values()].flatMap(({ data }) =>
        data instanceof StoredStream ? [data] : [],
      );
      for (const stream of streams) await this.#trim(stream);
      this.#excessBytes = streams.reduce((sum, stream) => sum + excessOf(this.#progressOf(stream)), 0);
      this.#compacting ??= this.#compact(streams).finally(() => (this.#compacting = null));
      await this.#verify(streams);
    } catch (error) {
      if (isTableError(error)) await this.#dependencies.repair(KeySpace.block);
      const fields = { error: error instanceof Error ? error.message : String(error) };
      if (this.#isStarted) this.#dependencies.logger.warn("stream maintenance failed; retrying", fields);
    }
  }

  async #clear(id: number): Promise<void> {
    for (const space of dataSpaces) {
      const { gte, lt } = rangeOf(space, id);
      const isCleared = await this.#dependencies.maintain(async (database) => {
        const hasKeys = (await database.keys({ gte, lt, limit: 1 }).all()).length > 0;
        // Keys that were deleted earlier may still occupy the disk.
        if (!hasKeys && (await database.approximateSize(gte, lt)) === 0) return;
        // A table that has both a key and its deletion is not rewritten, so write the keys to a table first.
        await database.compactRange(lt, lt);
        await clearRange(database, { gte, lt });
        await database.compactRange(gte, lt);
      });
      if (!isCleared) return;
    }
    const isDone = await this.#dependencies.maintain((database) => database.del(idKey(KeySpace.destination, id)));
    if (isDone) this.#catalog.deleted.delete(id);
  }

  /** Deletes the blocks before the first retained message. */
  async #trim(stream: StoredStream): Promise<void> {
    const { id, tail } = stream;
    const progress = this.#progressOf(stream);
    const first = await stream.first();
    progress.liveBytes = tail.committed.position - first.position;
    while (progress.oldestEnd <= first.offset) {
      const { tailStart } = tail.committed;
      const summaries = await stream.summariesFrom(progress.deletedTo, blocksPerDeletion);
      const expired = summaries.filter(({ end }) => end <= first.offset);
      const kept = summaries[expired.length];
      const to = expired.at(-1)?.end ?? Math.max(progress.deletedTo, Math.min(first.offset, kept?.start ?? tailStart));
      const isDeleted = await this.#dependencies.maintain(async (database) => {
        const keys = expired.flatMap(({ end }) => blockSpaces.map((space) => offsetKey(space, id, end)));
        stream.trimmedTo = Math.max(stream.trimmedTo, to);
        const value = new ValueChecksummer().seal(trimmedKey(id), jsonValue({ offset: stream.trimmedTo }));
        const deletions = keys.map((key) => ({ type: "del", key }) as const);
        await database.batch([{ type: "put", key: trimmedKey(id), value }, ...deletions]);
        const count = expired.reduce((sum, { start, end }) => sum + end - start, 0);
        if (count < to - progress.deletedTo) progress.garbageBytes += await clearBlocks(database, id, progress, to);
      });
      if (!isDeleted) return;
      for (const { size } of expired) progress.garbageBytes += size;
      progress.deletedTo = to;
      progress.oldestEnd = kept?.end ?? to + 1;
      if (expired.length === 0) return;
    }
  }

  /**
   * Compacts the deleted blocks. Each compaction has a fixed cost, so the threshold applies to all streams together,
   * and one compaction covers neighboring streams unless it would rewrite much more than it frees.
   */
  async #compact(streams: readonly StoredStream[]): Promise<void> {
    const now = this.#dependencies.pace.now();
    const all = streams
      .toSorted((one, other) => one.id - other.id)
      .map((stream) => ({ id: stream.id, progress: this.#progressOf(stream) }));
    const isLarge = ({ garbageBytes, liveBytes }: Progress): boolean => garbageBytes * liveFactor >= liveBytes;
    const large = all.reduce((sum, { progress }) => sum + (isLarge(progress) ? progress.garbageBytes : 0), 0);
    const takesAll = now - this.#compactedAllAt >= garbageMilliseconds;
    if (!takesAll && large < garbageBytesMin) return;
    if (takesAll) this.#compactedAllAt = now;
    let run: typeof all = [];
    for (const [index, stream] of all.entries()) {
      const { progress } = stream;
      if (progress.garbageBytes > 0 && (takesAll || isLarge(progress))) run.push(stream);
      const continues = index < all.length - 1 && (isLarge(progress) || progress.liveBytes <= smallStreamBytes);
      const [first, last] = [run[0], run.at(-1)];
      if (continues || first === undefined || last === undefined) continue;
      const covered = run.map((each) => [each.progress, each.progress.garbageBytes] as const);
      const isCompacted = await this.#dependencies.maintain(async (database) => {
        for (const space of blockSpaces) {
          await database.compactRange(idKey(space, first.id), offsetKey(space, last.id, last.progress.deletedTo));
        }
        // A compaction does not report its failure, but the next write does.
        await database.del(spaceStart(KeySpace.blockIndex));
      });
      if (!isCompacted) return;
      for (const [each, bytes] of covered) each.garbageBytes -= bytes;
      run = [];
    }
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
      progress = { deletedTo: 0, oldestEnd: 1, liveBytes: 0, garbageBytes: 0, verifiedTo: 0, verifyAt: now };
      this.#progress.set(stream, progress);
    }
    return progress;
  }
}

function excessOf({ garbageBytes, liveBytes }: Progress): number {
  return Math.max(0, garbageBytes - liveBytes / 2);
}

/**
 * Deletes the blocks in a range that the index does not list. Returns the size of the range on disk, which includes
 * the blocks that an earlier run has deleted but not compacted.
 */
async function clearBlocks(database: Database, id: number, { deletedTo }: Progress, to: number): Promise<number> {
  for (const space of blockSpaces) {
    await clearRange(database, { gt: offsetKey(space, id, deletedTo), lte: offsetKey(space, id, to) });
  }
  return database.approximateSize(offsetKey(KeySpace.block, id, deletedTo), offsetKey(KeySpace.block, id, to));
}
