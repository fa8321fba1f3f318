import { type Database, getValue } from "../engine/database.ts";
import type { StreamLimits } from "./destination.ts";
import type { RecordPlace } from "./stream-block.ts";
import type { StreamStoreDependencies } from "./stream-host.ts";
import type { StreamCounters, StreamEnd } from "./stream-tail.ts";
import { readJson, trimmedKey } from "./stream-values.ts";
import type { BlockReader, RecordTest } from "./block-reader.ts";

/** The value of `trimmedKey`. */
export interface RetentionRecord {
  /** See {@link StreamRetention.trimmedTo}. */
  readonly offset?: number;
  /** The offset of the first message that retention has not removed. */
  readonly first?: number;
}

/** Finds where a stream begins under its limits. `StreamMaintenance` deletes the blocks before that place later. */
export class StreamRetention {
  /** Call {@link keepRemoved} before changing the limits of a stream that is in use. */
  limits: StreamLimits = { messagesMax: null, bytesMax: null, ageSecondsMax: null };
  /** Retention has deleted the messages before this offset, or an import lacked them. Any later gap is a loss. */
  trimmedTo = 0;
  readonly #blocks: BlockReader;
  readonly #compactedFrom: () => number;
  readonly #dependencies: StreamStoreDependencies;
  #first: RecordPlace = { offset: 0, timestamp: -Infinity, position: 0 };

  /** @param compactedFrom returns the first offset in the index of a compacted stream */
  constructor(blocks: BlockReader, compactedFrom: () => number, dependencies: StreamStoreDependencies) {
    this.#blocks = blocks;
    this.#compactedFrom = compactedFrom;
    this.#dependencies = dependencies;
  }

  /** The first record that was retained at the last check. The timestamp is -Infinity if there was no such record. */
  get first(): RecordPlace {
    return this.#first;
  }

  async load(database: Database): Promise<void> {
    const key = trimmedKey(this.#blocks.id);
    const stored = await getValue(database, key);
    const { offset = 0, first = 0 } = stored === null ? {} : (readJson(key, stored) as RetentionRecord);
    this.trimmedTo = offset;
    this.#first = { ...this.#first, offset: first };
  }

  /** Updates and returns {@link first}. */
  async check(): Promise<RecordPlace> {
    const end = this.#blocks.tail.committed;
    const isRetained = this.test(end);
    if (this.#first.timestamp > -Infinity && isRetained(this.#first)) return this.#first;
    const found = await this.#withLeadingGap(end, await this.#blocks.search(end, isRetained));
    // Another search may have finished in the meantime.
    if (found.offset >= this.#first.offset) this.#first = found;
    return this.#first;
  }

  /** Makes the messages that are beyond the limits at a store time stay removed, whatever the limits become. */
  keepRemoved(now: number): void {
    const { counters } = this.#blocks.tail;
    const place = this.retainedFrom(counters, now);
    // Later messages stay, even if `now` comes from a node whose clock is ahead.
    counters.removedTo = { ...place, timestamp: Math.min(place.timestamp, counters.lastTimestamp + 1) };
  }

  /** Returns a test for the retained records. */
  test(end: StreamEnd, limits: StreamLimits = this.limits): RecordTest {
    // Blocks must outlast their records in the index, so the index alone decides.
    const from = this.#blocks.tail.erasure.isCompacted
      ? { offset: this.#compactedFrom(), position: 0, timestamp: 0 }
      : this.retainedFrom(end, this.#dependencies.time.now(), limits);
    return placeTest({ ...from, offset: Math.max(this.#first.offset, from.offset) });
  }

  /** Returns the lower bounds that the present and the earlier limits set. */
  retainedFrom(
    { next, position }: Readonly<StreamCounters>,
    now: number,
    limits: StreamLimits = this.limits,
  ): RecordPlace {
    const oldest = this.#dependencies.time.earliestStored(now - (limits.ageSecondsMax ?? Infinity) * 1000);
    // The index of a compacted stream applies these two limits.
    const { messagesMax = null, bytesMax = null } = this.#blocks.tail.erasure.isCompacted ? {} : limits;
    const { removedTo = { offset: 0, position: 0, timestamp: 0 } } = this.#blocks.tail.counters;
    return {
      offset: Math.max(removedTo.offset, next - (messagesMax ?? Infinity)),
      position: Math.max(removedTo.position, position - (bytesMax ?? Infinity)),
      timestamp: Math.max(removedTo.timestamp, oldest),
    };
  }

  /** Extends a stream's start over missing blocks that may be within its limits, so that readers see the loss. */
  async #withLeadingGap(end: StreamEnd, found: RecordPlace): Promise<RecordPlace> {
    const offset = Math.max(this.trimmedTo, this.#first.offset, end.next - (this.limits.messagesMax ?? Infinity));
    const gap = {
      offset,
      timestamp: found.offset < end.next ? found.timestamp : end.lastTimestamp,
      position: found.position,
    };
    if (offset >= found.offset || !this.test(end)(gap)) return found;
    const [oldest] = await this.#blocks.summariesFrom(offset, 1);
    const isMissing = Math.min(oldest?.start ?? Infinity, end.tailStart) === found.offset;
    return isMissing && this.trimmedTo <= offset ? gap : found;
  }
}

/** Returns a test for the records from a place on. */
export function placeTest(from: RecordPlace): RecordTest {
  return ({ offset, position, timestamp }) =>
    offset >= from.offset && position >= from.position && timestamp >= from.timestamp;
}
