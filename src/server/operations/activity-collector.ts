import { localName, qualified, type TopicName } from "../../foundation/protocol/mod.ts";
import type { Publication, RetainedStore } from "../../storage/store/mod.ts";
import {
  type ActivityReport,
  memoryOfSample,
  sampleBytes,
  sampleOf,
  type TopicActivity,
  type TopicSample,
} from "./topic-activity.ts";

/** Memory that all collectors of a shard may buffer between polls. */
export const bufferedBytesMax: number = 48 * 1024 * 1024;
/** Bytes per second that are copied beyond previews, once for followed topics and once for all other topics. */
const copiedBytesPerSecond = 4 * 1024 * 1024;
/** Topic updates per second that a collector returns. Messages on a waiting topic are merged into one update. */
const updatesPerSecond = 40_000;
/** Limits of one batch, which blocks clients for about a millisecond. */
const batchTopicsMax = 500;
const batchBytesMax = 1024 * 1024;
/** Messages that are buffered for a followed topic. Older messages are only counted. */
const followedSamplesMax = 100;

interface Entry {
  messages: number;
  readonly samples: TopicSample[];
  hasRetainFlag: boolean;
  bytes: number;
}

/** Dependencies of an {@link ActivityCollector}. */
export interface CollectorDependencies {
  readonly retained: RetainedStore;
  /** The remaining memory, shared by the collectors of a shard. */
  readonly room: { bytes: number };
}

/** Counts the messages of each topic of one tenant between two polls, and keeps the last message. */
export class ActivityCollector {
  readonly tenant: string | undefined;
  /** Monotonic milliseconds. */
  polledAt = 0;
  readonly #dependencies: CollectorDependencies;
  /** In order of first activity, so that a backlog starves no topic. */
  readonly #entries = new Map<TopicName, Entry>();
  #followed: ReadonlySet<string> = new Set();
  #epoch = 0;
  #missed = 0;
  /** What is left of the limits per second. */
  #allowance = { since: -Infinity, usual: 0, followed: 0, updates: 0 };

  constructor(tenant: string | undefined, dependencies: CollectorDependencies) {
    this.tenant = tenant;
    this.#dependencies = dependencies;
  }

  /** Records a message that the broker has accepted. */
  add(publication: Publication): void {
    const { room } = this.#dependencies;
    const { name } = publication.topic;
    let entry = this.#entries.get(name);
    if (entry === undefined) {
      if (room.bytes <= 0) {
        this.#missed++;
        return;
      }
      entry = { messages: 0, samples: [], hasRetainFlag: false, bytes: 120 + name.length };
      room.bytes -= entry.bytes;
      this.#entries.set(name, entry);
    }
    const kind = this.#followed.size > 0 && this.#followed.has(name) ? "followed" : "usual";
    const isAllowed = this.#allowance[kind] > 0 && room.bytes > 0;
    const sample = sampleOf(publication, sampleBytes[isAllowed ? kind : "preview"], this.#epoch);
    let bytes = memoryOfSample(sample);
    if (sample.payload.length > sampleBytes.preview || bytes > 1024) this.#allowance[kind] -= bytes;
    if (entry.samples.length >= (kind === "followed" ? followedSamplesMax : 1)) {
      bytes -= memoryOfSample(entry.samples.shift() as TopicSample);
    }
    entry.samples.push(sample);
    entry.messages++;
    entry.hasRetainFlag ||= publication.retain;
    entry.bytes += bytes;
    room.bytes -= bytes;
  }

  /**
   * Removes and returns a batch.
   * @param now monotonic milliseconds
   */
  take(follow: readonly string[], now: number, wallTime: number): ActivityReport {
    const { retained, room } = this.#dependencies;
    this.polledAt = now;
    this.#epoch = wallTime - now;
    this.#followed = new Set(follow.map((topic) => qualified(this.tenant, topic)));
    if (now - this.#allowance.since >= 1000) {
      const bytes = copiedBytesPerSecond;
      this.#allowance = { since: now, usual: bytes, followed: bytes, updates: updatesPerSecond };
    }
    const topics: TopicActivity[] = [];
    const topicsMax = Math.min(batchTopicsMax, this.#allowance.updates);
    let batchBytes = 0;
    for (const [name, { messages, samples, hasRetainFlag, bytes }] of this.#entries) {
      if (topics.length >= topicsMax || batchBytes >= batchBytesMax) break;
      const isRetained = hasRetainFlag ? retained.get(name) !== null : null;
      topics.push({ topic: localName(name), messages, samples, isRetained });
      this.#entries.delete(name);
      batchBytes += bytes;
    }
    room.bytes += batchBytes;
    this.#allowance.updates -= topics.length;
    const missed = this.#missed;
    this.#missed = 0;
    return { topics, backlog: this.#entries.size, missed, incomplete: false };
  }

  /** Releases the buffer. */
  clear(): void {
    for (const { bytes } of this.#entries.values()) this.#dependencies.room.bytes += bytes;
    this.#entries.clear();
  }
}
