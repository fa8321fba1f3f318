import type { Logger } from "../../foundation/base/mod.ts";
import { clientFields, localName } from "../../foundation/protocol/mod.ts";
import type { DestinationDefinition } from "../../storage/store/mod.ts";
import { IdleReaders } from "./idle-readers.ts";
import type { StreamAccess } from "./stream-access.ts";
import { StreamPages } from "./stream-pages.ts";
import { type ReaderOptions, StreamReader } from "./stream-reader.ts";

/** Messages that all readers together may send in one turn. Every other client waits for the turn to end. */
const quietEffort = 128;

/** The same while clients publish. It costs a fifth of the replay rate, and halves the latency of the other clients. */
const busyEffort = 32;

/** Limit of the messages that recent publishes add to a turn. */
const publishEffortMax = 2048;

/** A shard is busy for this long after a publish. */
const busyMilliseconds = 1000;

/** Minimum interval between two warnings about overtaken readers. */
const warningMilliseconds = 10_000;

/** Dependencies of {@link Readers}. */
export interface ReadersDependencies {
  readonly access: StreamAccess;
  readonly logger: Logger;
  readonly statistics: { readonly messagesPublished: number };
  /** Calls `step` at the end of each turn until it returns true. */
  readonly atTurnEnd: (step: () => boolean) => void;
}

/** Returns false if a reader with this filter wants every message of the stream. */
export function isNarrowed(stream: DestinationDefinition, filter: string | null): boolean {
  const isWhole = filter === stream.filter && stream.extraFilters === undefined;
  return filter !== null && !isWhole && localName(filter) !== "#";
}

/** The stream readers of a shard, which take turns. */
export class Readers {
  readonly access: StreamAccess;
  readonly pages: StreamPages;
  /** By stream identifier: messages that retention deleted before a reader on this shard got them. */
  readonly lost: Map<number, number> = new Map();
  /** By stream identifier: how often that happened to a narrowed reader, which may not have wanted those messages. */
  readonly narrowedGaps: Map<number, number> = new Map();
  readonly #idle = new Map<number, IdleReaders>();
  readonly #dependencies: ReadersDependencies;
  readonly #byStream = new Map<number, Set<StreamReader>>();
  /** Readers whose page has just arrived. They go first, so that they make progress before the page is evicted. */
  readonly #fresh = new Set<StreamReader>();
  readonly #ready = new Set<StreamReader>();
  readonly #unstored = new Set<StreamReader>();
  #isScheduled = false;
  #warnedAt = -Infinity;
  /** The shard's publishes up to the last turn with reading, and when that number last changed. */
  #published = 0;
  #publishedAt = -Infinity;

  constructor(dependencies: ReadersDependencies) {
    this.#dependencies = dependencies;
    this.access = dependencies.access;
    this.pages = new StreamPages(dependencies.access);
  }

  /** Adds a reader. It starts with its first `wake`. */
  open(options: ReaderOptions): StreamReader {
    const { id } = options.stream.destination;
    const idle = this.#idle.get(id) ?? new IdleReaders(options.stream, this.pages);
    const reader = new StreamReader(options, this, idle);
    idle.busy.add(reader);
    this.#idle.set(id, idle);
    this.#byStream.set(id, (this.#byStream.get(id) ?? new Set<StreamReader>()).add(reader));
    return reader;
  }

  of(id: number): ReadonlySet<StreamReader> {
    return this.#byStream.get(id) ?? new Set();
  }

  remove(reader: StreamReader): void {
    const { id } = reader.options.stream.destination;
    const readers = this.#byStream.get(id);
    this.#idle.get(id)?.delete(reader);
    if (readers?.delete(reader) !== true || readers.size > 0) return;
    this.#byStream.delete(id);
    this.#idle.delete(id);
  }

  /** Wakes the readers for which a stream may have new messages. */
  changed(id: number): void {
    this.#idle.get(id)?.changed();
  }

  /** Lets the reader send its page, in this turn or a later turn. */
  schedule(reader: StreamReader, order: "first" | "last" = "last"): void {
    (order === "first" ? this.#fresh : this.#ready).add(reader);
    this.#runAtTurnEnd();
  }

  /** Records the reader's position at the end of the turn. */
  storeLater(reader: StreamReader): void {
    this.#unstored.add(reader);
    this.#runAtTurnEnd();
  }

  /** Counts and logs messages that a reader has missed. */
  overtaken({ options: { stream, clientId, filter }, offset }: StreamReader, messages: number): void {
    const { id, definition } = stream.destination;
    if (isNarrowed(definition, filter)) this.narrowedGaps.set(id, (this.narrowedGaps.get(id) ?? 0) + 1);
    else this.lost.set(id, (this.lost.get(id) ?? 0) + messages);
    const now = this.access.loop.now();
    if (now - this.#warnedAt < warningMilliseconds) return;
    this.#warnedAt = now;
    const fields = { stream: localName(definition.name), ...clientFields(clientId), messages, nextOffset: offset };
    this.#dependencies.logger.warn("stream reader fell behind the retention limits; messages skipped", fields);
  }

  #runAtTurnEnd(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#dependencies.atTurnEnd(() => this.#run());
  }

  #run(): boolean {
    const effort = this.#effort();
    // Both sets get a share, so that a steady flow of new pages cannot starve the other readers.
    const spent = this.#runSome(this.#fresh, this.#ready.size > 0 ? effort / 2 : effort);
    this.#runSome(this.#ready, effort - spent);
    for (const reader of this.#unstored) reader.store("lazy");
    this.#unstored.clear();
    this.#isScheduled = this.#fresh.size + this.#ready.size > 0;
    return !this.#isScheduled;
  }

  /** Returns this turn's limit. It grows with the publishes, so that a reader can keep up with them. */
  #effort(): number {
    const now = this.access.loop.now();
    const published = this.#dependencies.statistics.messagesPublished - this.#published;
    this.#published += published;
    if (published > 0) this.#publishedAt = now;
    if (now - this.#publishedAt >= busyMilliseconds) return quietEffort;
    return busyEffort + Math.min(2 * published, publishEffortMax);
  }

  #runSome(readers: Set<StreamReader>, effortMax: number): number {
    let effort = 0;
    for (const reader of readers) {
      if (effort >= effortMax) break;
      readers.delete(reader);
      try {
        effort += Math.max(1, reader.step(effortMax - effort));
      } catch (error) {
        this.access.retryLater(error, () => reader.wake());
      }
    }
    return effort;
  }
}
