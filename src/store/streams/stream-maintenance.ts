import type { Timer } from "../../base/mod.ts";
import { KeySpace } from "../events/store-keys.ts";
import type { Catalog } from "./catalog.ts";
import { StoredStream } from "./stored-stream.ts";
import type { StreamStoreDependencies } from "./stream-host.ts";
import { idKey, offsetKey, rangeOf } from "./stream-values.ts";

/** Milliseconds between passes: after a commit, and otherwise. */
const busyMilliseconds = 100;
const idleMilliseconds = 1000;

const blocksPerDeletion = 256;

/** Deleted blocks occupy the disk until they are compacted, which is due at this size or a quarter of the stream. */
const garbageBytesMin = 4 * 1024 * 1024;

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

/** The maintenance of one stream on this node. Times are monotonic milliseconds. */
interface Progress {
  deletedTo: number;
  garbageBytes: number;
  compactedAt: number;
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
  #isRunning = false;
  /** True if a commit has changed a destination since the last pass began. */
  #isBusy = false;
  #timer: Timer | null = null;
  #verifiedAt = -Infinity;

  constructor(catalog: Catalog, dependencies: StreamStoreDependencies) {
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

  #schedule(): void {
    if (!this.#isStarted || !this.#isEnabled || this.#isRunning || this.#timer !== null) return;
    if (this.#catalog.committed.size + this.#catalog.deleted.size === 0) return;
    const milliseconds = this.#isBusy ? busyMilliseconds : idleMilliseconds;
    this.#timer = this.#dependencies.pace.after(milliseconds, () => void this.#run());
  }

  async #run(): Promise<void> {
    this.#timer = null;
    this.#isRunning = true;
    this.#isBusy = false;
    try {
      for (const id of this.#catalog.deleted) await this.#clear(id);
      const streams = [...this.#catalog.committed.values()].flatMap(({ data }) =>
        data instanceof StoredStream ? [data] : [],
      );
      for (const stream of streams) await this.#trim(stream);
      await this.#verify(streams);
    } catch (error) {
      const fields = { error: error instanceof Error ? error.message : String(error) };
      if (this.#isStarted) this.#dependencies.logger.warn("stream maintenance failed; retrying", fields);
    }
    this.#isRunning = false;
    this.#schedule();
  }

  async #clear(id: number): Promise<void> {
    for (const space of dataSpaces) {
      const { gte, lt } = rangeOf(space, id);
      const isCleared = await this.#dependencies.maintain(async (database) => {
        if ((await database.keys({ gte, lt, limit: 1 }).all()).length === 0) return;
        await database.clear({ gte, lt });
        await database.compactRange(gte, lt);
      });
      if (!isCleared) return;
    }
    const isDone = await this.#dependencies.maintain((database) => database.del(idKey(KeySpace.destination, id)));
    if (isDone) this.#catalog.deleted.delete(id);
  }

  async #trim(stream: StoredStream): Promise<void> {
    const { maintain, pace } = this.#dependencies;
    const progress = this.#progressOf(stream);
    const first = await stream.first();
    while (progress.deletedTo < first.offset) {
      const [oldest] = await stream.summariesFrom(progress.deletedTo, 1);
      if (oldest === undefined || oldest.end > first.offset) break;
      const summaries = await stream.summariesFrom(progress.deletedTo, blocksPerDeletion);
      const expired = summaries.filter(({ end }) => end <= first.offset);
      const keys = expired.flatMap(({ end }) => [
        offsetKey(KeySpace.blockIndex, stream.id, end),
        offsetKey(KeySpace.block, stream.id, end),
      ]);
      if (!(await maintain((database) => database.batch(keys.map((key) => ({ type: "del", key })))))) return;
      progress.deletedTo = expired.at(-1)?.end ?? first.offset;
      for (const { size } of expired) progress.garbageBytes += size;
    }
    const isLarge =
      progress.garbageBytes >= Math.max(garbageBytesMin, (stream.tail.committed.position - first.position) / 4);
    const isOld = progress.garbageBytes > 0 && pace.now() - progress.compactedAt >= garbageMilliseconds;
    if (!isLarge && !isOld) return;
    await maintain(async (database) => {
      for (const space of [KeySpace.block, KeySpace.blockIndex]) {
        await database.compactRange(idKey(space, stream.id), offsetKey(space, stream.id, progress.deletedTo));
      }
      progress.garbageBytes = 0;
      progress.compactedAt = pace.now();
    });
  }

  /** Reads some blocks of one stream, which logs those that are corrupt. */
  async #verify(streams: readonly StoredStream[]): Promise<void> {
    const now = this.#dependencies.pace.now();
    const stream = streams.find((each) => this.#progressOf(each).verifyAt <= now);
    if (stream === undefined || now - this.#verifiedAt < 1000) return;
    this.#verifiedAt = now;
    const progress = this.#progressOf(stream);
    const summaries = await stream.summariesFrom(Math.max(progress.verifiedTo, progress.deletedTo), verifiedPerSecond);
    for (const summary of summaries) await stream.block(summary);
    const isDone = summaries.length < verifiedPerSecond;
    progress.verifiedTo = isDone ? 0 : (summaries.at(-1)?.end ?? 0);
    if (isDone) progress.verifyAt = now + verifyPauseMilliseconds;
  }

  #progressOf(stream: StoredStream): Progress {
    let progress = this.#progress.get(stream);
    if (progress === undefined) {
      const now = this.#dependencies.pace.now();
      progress = { deletedTo: 0, garbageBytes: 0, compactedAt: now, verifiedTo: 0, verifyAt: now };
      this.#progress.set(stream, progress);
    }
    return progress;
  }
}
