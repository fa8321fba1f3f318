// Feeds a flow's queue from the streams that its `from` names.
//
// The queue stays short: a message is read only when the flow can take it into a batch. The reader records its cursor
// in the turn that queues the message, so after a crash each message is either in the queue or still to be read.
//
// The flow's session subscribes to a stream's address in the turn that records the first cursor. A subscription
// without a cursor is therefore older than its stream, and the store deletes the cursor with the subscription.
import { type Clock, errorDetail, type Logger, type Timer } from "../../../foundation/base/mod.ts";
import {
  type Address,
  flowSubscriptionsOf,
  localName,
  qualified,
  tenantOf,
  type TopicFilter,
  topicMatches,
  type TopicName,
} from "../../../foundation/protocol/mod.ts";
import { DropReason, type LocalClient } from "../../../mqtt/session/mod.ts";
import type { StreamCursor, StreamPosition } from "../../../storage/store/mod.ts";
import type { KnownDestination, Offer, StreamMessage, StreamReader, Streams } from "../../../mqtt/streams/mod.ts";
import { mayHaveCursor, streamAddressOf } from "../definition/stream-address.ts";
import { syntheticSubscription } from "./dead-letter-queue.ts";
import { type ReadRanges, readRangesOf, writeReadRanges } from "./stream-positions.ts";
import { withArrival } from "./with-arrival.ts";

/** Settings and dependencies of {@link StreamSources}. */
export interface StreamSourcesOptions {
  readonly flow: string;
  /** All filters of the flow's `from`. */
  readonly filters: readonly TopicFilter[];
  readonly client: LocalClient;
  /** Resolves with null if the broker has no store. */
  readonly streams: () => Promise<Streams | null>;
  readonly isPaused: () => boolean;
  /** Called before the first message that follows messages which retention has deleted unread. */
  readonly onGap: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A filter of `from` that may name a stream or queue. */
interface Source {
  readonly filter: TopicFilter;
  readonly address: Address;
  /** By stream identifier. Flows apply in all tenants, and each tenant may have a stream of this name. */
  readonly readers: Map<number, StreamReader>;
  /** Why the filter delivers no messages; empty if there is no problem. */
  problem: string;
  /** True while the filter's offset is beyond the end of its stream. */
  isAhead: boolean;
  /** True once a message has matched the filter literally, which shows that it is meant as an ordinary topic filter. */
  isOrdinary: boolean;
}

/** Where a new reader starts. */
interface Start {
  readonly stream: KnownDestination;
  readonly from: number;
  /** The subscription whose cursor the reader continues. Absent: it is the first read. */
  readonly continued?: string;
}

/** Interval at which failed reads are retried, and readers continue after the store has recovered. */
const pollMilliseconds = 1000;

/** The readers of one flow. This class also manages all subscriptions of the flow's session. */
export class StreamSources {
  /** Resolves after the first attempt to open the readers. */
  readonly opened: Promise<void>;
  readonly #options: StreamSourcesOptions;
  readonly #sources: readonly Source[];
  /** The subscriptions to stream addresses that have a start position, qualified if the stream has a tenant. */
  readonly #positioned: Set<TopicFilter>;
  /** The stream subscriptions of the flow's previous version that `from` no longer has. */
  #replaced: readonly TopicFilter[];
  /** Kept, because `options.streams` resolves with null during a shutdown. */
  #streams: Streams | null = null;
  /** The last requested update. Updates run one at a time. */
  #updating: Promise<void>;
  #isUpdating = false;
  /** The error of the last update; empty if it succeeded. */
  #failure = "";
  #observer: Disposable | null = null;
  #timer: Timer;
  /** Resolves when the messages of the previous {@link committed} call are durable. */
  #committed: Promise<void> = Promise.resolve();
  #hasUncommitted = false;
  #lostByClosed = 0;
  #isClosed = false;

  constructor(options: StreamSourcesOptions) {
    const { filters, client, clock } = options;
    this.#options = options;
    this.#sources = [...new Set(filters)].flatMap((filter) => {
      const address = streamAddressOf(filter);
      const state = { readers: new Map(), problem: "", isAhead: false, isOrdinary: false };
      return address === null ? [] : [{ filter, address, ...state }];
    });
    const previous = Array.from(client.session.subscriptions, ({ node }) => node.filter);
    this.#positioned = new Set(previous.filter((one) => this.#sources.some(({ filter }) => filter === localName(one))));
    this.#replaced = previous.filter((one) => mayHaveCursor(one) && !this.#positioned.has(one));
    this.#subscribe();
    this.#updating = Promise.resolve();
    this.opened = this.#updateLater();
    this.#timer = clock.after(pollMilliseconds, () => this.#poll());
  }

  /** Why some filters deliver no messages; empty if there is no problem. */
  get problem(): string {
    return [this.#failure, ...this.#sources.map(({ problem }) => problem)].filter(Boolean).join("; ");
  }

  /** Number of unread stream messages, including messages that do not match the filters. */
  get lag(): number {
    return this.#readers.reduce(
      (sum, { offset, options }) => sum + Math.max(0, options.stream.status.next - offset),
      0,
    );
  }

  /** Returns a test for whether the messages that are now in the streams have been read. */
  markEnd(): () => boolean {
    const ends = this.#readers.map((reader) => ({ reader, end: reader.options.stream.status.next }));
    return () => ends.every(({ reader, end }) => reader.offset >= end || !this.#readers.includes(reader));
  }

  /** Messages that retention deleted before they were read. */
  get lost(): number {
    return this.#readers.reduce((sum, { lost }) => sum + lost, this.#lostByClosed);
  }

  /** Call for each message of the flow. A filter that works as an ordinary topic filter needs no stream. */
  noteTopic(topic: TopicName): void {
    for (const source of this.#sources) {
      if (source.isOrdinary || source.problem === "" || !topicMatches(source.filter, localName(topic))) continue;
      source.isOrdinary = true;
      void this.#updateLater();
    }
  }

  /** Continues reading, because the queue has room or the flow was resumed. */
  wake(): void {
    for (const reader of this.#readers) reader.wake();
  }

  /**
   * Resolves, in the order of the calls, when the messages read so far are durable in the queue. A sink must not get a
   * message earlier: after a crash the message would be read again, and get another `id`.
   */
  committed(): Promise<void> {
    // Deferred, because a commit in the middle of a reader's step would separate the messages from their cursor.
    if (this.#hasUncommitted) this.#committed = this.#committed.then(() => this.#options.client.committed());
    this.#hasUncommitted = false;
    return this.#committed;
  }

  /** Stops reading and records the positions. Call before the session is unsubscribed or closed. */
  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
    this.#observer?.[Symbol.dispose]();
    for (const reader of this.#readers) {
      reader.store("prompt");
      reader.close();
    }
  }

  get #readers(): readonly StreamReader[] {
    return this.#sources.flatMap(({ readers }) => [...readers.values()]);
  }

  #subscribe(): void {
    const { filters, client } = this.#options;
    const isWaiting = (filter: TopicFilter): boolean =>
      streamAddressOf(filter)?.kind === "stream" && !this.#positioned.has(filter);
    const subscribed = filters.filter((filter) => !isWaiting(filter)).flatMap(flowSubscriptionsOf);
    // A replaced subscription keeps its cursor until each new filter for that stream has its own position.
    const names = new Set(filters.filter(isWaiting).map((filter) => streamAddressOf(filter)?.name));
    this.#replaced = this.#replaced.filter((one) => names.has(streamAddressOf(localName(one))?.name));
    client.subscribe([...new Set([...subscribed, ...this.#positioned, ...this.#replaced])]);
  }

  #poll(): void {
    this.#timer = this.#options.clock.after(pollMilliseconds, () => this.#poll());
    const mustRetry = this.#failure !== "" || this.#sources.some(({ isAhead }) => isAhead);
    if (mustRetry && !this.#isUpdating) void this.#updateLater();
    this.wake();
  }

  #updateLater(): Promise<void> {
    this.#updating = this.#updating.then(async () => {
      this.#isUpdating = true;
      try {
        await this.#update();
        this.#failure = "";
      } catch (error) {
        const failure = `cannot open the streams: ${errorDetail(error)}`;
        if (failure !== this.#failure) this.#log(failure);
        this.#failure = failure;
      }
      this.#isUpdating = false;
    });
    return this.#updating;
  }

  /** Opens and closes readers to match the streams that exist. */
  async #update(): Promise<void> {
    const streams = (this.#streams ??= await this.#options.streams());
    if (this.#isClosed) return;
    const isFirst = this.#observer === null;
    this.#observer ??= streams?.observe(() => void this.#updateLater()) ?? null;
    // Another shard or node may have created the stream moments ago.
    if (isFirst && this.#sources.some(({ address }) => named(streams, address).length === 0)) {
      await streams?.destinations.refresh("all");
    }
    await Promise.all(this.#sources.map((source) => this.#updateSource(streams, source)));
  }

  async #updateSource(streams: Streams | null, source: Source): Promise<void> {
    const { filter, address, readers } = source;
    const found = named(streams, address);
    for (const [id, reader] of readers) {
      if (found.some(({ destination }) => destination.id === id)) continue;
      this.#lostByClosed += reader.lost;
      reader.close();
      readers.delete(id);
    }
    const isOrdinary = source.isOrdinary && found.length === 0;
    if (address.kind === "queue") {
      return this.#report(source, isOrdinary ? "" : "a flow cannot read from a queue; use a stream");
    }
    const unread = found.filter(({ destination }) => !readers.has(destination.id));
    const result = streams === null || unread.length === 0 ? null : await this.#findStarts(streams, source, unread);
    if (this.#isClosed) return undefined;
    source.isAhead = result?.ok === false && result.isAhead;
    if (result?.ok === false) return this.#report(source, result.error);
    const starts = result?.starts ?? [];
    this.#positioned.add(filter);
    for (const { stream } of starts) this.#positioned.add(inTenantOf(stream, filter));
    this.#subscribe();
    if (streams !== null) for (const start of starts) this.#open(streams, source, start);
    if (found.length === 0) return this.#report(source, isOrdinary ? "" : `there is no stream named ${address.name}`);
    const isInactive = found.every(({ destination }) => destination.declaredBy?.length === 0);
    return this.#report(source, isInactive ? "the stream was removed from the configuration and gets no messages" : "");
  }

  async #findStarts(
    streams: Streams,
    { filter, address }: Source,
    unread: readonly KnownDestination[],
  ): Promise<
    | { readonly ok: true; readonly starts: readonly Start[] }
    | { readonly ok: false; readonly error: string; readonly isAhead: boolean }
  > {
    const parsed = streams.parsePosition(address.position ?? "latest");
    if (!parsed.ok) return { ...parsed, isAhead: false };
    if (parsed.position.kind === "last-per-topic")
      return { ok: false, error: "a flow cannot start at last-per-topic", isAhead: false };
    if (address.filter === "") return { ok: false, error: "the filter after the name is empty", isAhead: false };
    const isNew = !this.#positioned.has(filter);
    // All messages of a stream that is newer than the subscription are new to the flow.
    const position: StreamPosition = isNew ? parsed.position : { kind: "earliest" };
    const locate = async (stream: KnownDestination) => {
      const subscriptions = isNew ? this.#predecessorsOf(address) : [inTenantOf(stream, filter)];
      const stored = await this.#lowestCursor(streams, stream, subscriptions);
      if (stored !== null) return [{ stream, from: stored.offset, next: Infinity, continued: stored.filter }];
      const place = await streams.seek(stream.destination.id, position, narrowingOf(stream, address));
      return place === null ? [] : [{ stream, from: place.offset, next: place.next }];
    };
    const starts = (await Promise.all(unread.map(locate))).flat();
    if (starts.length > 0 && starts.every(({ from, next }) => from > next)) {
      return { ok: false, error: "the offset is beyond the end of the stream; waiting for it", isAhead: true };
    }
    // The short stream of one tenant must not block the streams of the other tenants.
    return { ok: true, starts: starts.map((start) => ({ ...start, from: Math.min(start.from, start.next) })) };
  }

  /** An edited filter continues where its predecessors stopped, unless it names another position. */
  #predecessorsOf({ name, position }: Address): readonly TopicFilter[] {
    return this.#replaced.filter((subscription) => {
      const before = streamAddressOf(localName(subscription));
      return before?.name === name && (position === null || position === before.position);
    });
  }

  /** Returns null if none of the subscriptions has a cursor in the stream. */
  async #lowestCursor(
    streams: Streams,
    { destination }: KnownDestination,
    subscriptions: readonly TopicFilter[],
  ): Promise<StreamCursor | null> {
    const session = this.#options.client.session.durable?.session ?? null;
    const cursors = await Promise.all(subscriptions.map((one) => streams.storedCursor(destination.id, session, one)));
    return cursors.filter((cursor) => cursor !== null).toSorted((one, other) => one.offset - other.offset)[0] ?? null;
  }

  #open(streams: Streams, { filter, address, readers }: Source, { stream, from, continued }: Start): void {
    const { flow, client, onGap, logger } = this.#options;
    const { session } = client;
    const key = inTenantOf(stream, filter);
    const subscription = session.subscriptions.get({ filter: key, shareName: null }) ?? syntheticSubscription(session);
    const { access } = streams;
    const { id } = stream.destination;
    const known =
      continued === undefined ? { start: from, skipped: [] } : readRangesOf(session, { id, filter: continued });
    const skipped: ReadRanges["skipped"] = known?.skipped.filter(([, until]) => until > from) ?? [];
    if (known !== undefined) writeReadRanges(client, { id, filter: key, start: known.start, skipped });
    let lost = 0;
    const offer = ({ publication, timestamp, offset }: StreamMessage): Offer => {
      for (const [first, until] of skipped) if (offset >= first && offset < until) return "done";
      if (reader.lost > lost) onGap();
      ({ lost } = reader);
      if (publication.secondsLeft(access.loop.now()) === 0) session.drop(DropReason.expired, publication);
      else {
        this.#hasUncommitted = true;
        // The stream's timestamp is the arrival time, corrected so that it never decreases.
        session.deliverUnlimited(withArrival(publication, access.log.time.monotonicOfWall(timestamp)), subscription);
      }
      return "done";
    };
    const reader: StreamReader = streams.readers.open({
      stream,
      clientId: session.clientId,
      filter: narrowingOf(stream, address),
      subscription: key,
      session: () => session.durable?.session ?? null,
      output: { isReady: () => this.#hasRoom(), offer },
      from,
    });
    readers.set(stream.destination.id, reader);
    reader.store("prompt");
    reader.wake();
    const tenant = tenantOf(key);
    logger.info("flow reads from a stream", {
      flow,
      filter,
      offset: from,
      ...(tenant === undefined ? {} : { tenant }),
    });
  }

  /** Half of the queue stays free for the flow's other filters. A full store must not prevent a backfill. */
  #hasRoom(): boolean {
    const { client, isPaused } = this.#options;
    const { session } = client;
    if (isPaused() || client.congested || session.context.journal.admit("buffer") === "backlog_full") return false;
    return session.queue.directRoom > 0 && session.filled < 0.5;
  }

  #report(source: Source, reason: string): void {
    const problem = reason === "" ? "" : `from: ${source.filter}: ${reason}`;
    if (problem !== "" && problem !== source.problem) this.#log(problem);
    source.problem = problem;
  }

  #log(problem: string): void {
    const { flow, logger } = this.#options;
    if (!this.#isClosed) logger.warn("flow cannot read from a stream", { flow, problem });
  }
}

/** Returns the streams or queues of all tenants that have the address's name. */
function named(streams: Streams | null, { kind, name }: Address): readonly KnownDestination[] {
  return [...(streams?.destinations.all.values() ?? [])].filter(
    ({ destination: { definition } }) => definition.kind === kind && localName(definition.name) === name,
  );
}

function inTenantOf({ destination }: KnownDestination, filter: TopicFilter): TopicFilter {
  return qualified(tenantOf(destination.definition.name), filter);
}

function narrowingOf(stream: KnownDestination, { filter }: Address): TopicFilter | null {
  return filter === null ? null : inTenantOf(stream, filter as TopicFilter);
}
