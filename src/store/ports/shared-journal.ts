import type { Lease } from "../../base/mod.ts";
import { PendingCalls } from "../../runtime/mod.ts";
import { numberBefore } from "../body-numbers.ts";
import { initialSteps } from "../clock-steps.ts";
import { EventJournal, type JournalClocks } from "../event-journal.ts";
import { LastTopic } from "../events/message-bytes.ts";
import { readSingleEvent } from "../events/queue-entry.ts";
import { visitEntry, visitForwarded } from "../events/visit-entry.ts";
import type { FlushPolicy } from "../flush-policy.ts";
import type { StoreVisitor, ForwardedMessage } from "../stored-message.ts";
import { unpackValues } from "../packed-values.ts";
import { errorOf, RemoteSink } from "./remote-sink.ts";
import { RetainedFollower } from "./retained-follower.ts";
import type { FromStore, SessionOwner, StorePort, ToStore, ForwardedPage } from "./store-message.ts";

/** Dependencies of a {@link SharedJournal}. */
export interface SharedJournalDependencies extends JournalClocks {
  /** The port to the `StoreServer`. */
  readonly port: StorePort<ToStore, FromStore>;
  /** This shard's zero-based index among the shards that share the store. */
  readonly shardIndex: number;
  /** Limits how long this node may acknowledge writes. Default: no limit, for a single node. */
  readonly lease?: Lease | null;
  /** Must not buffer events, because other shards wait for them. Default: null, every write is durable. */
  readonly flushPolicy?: FlushPolicy | null;
}

/**
 * The durability level `local` for one of several shards. The store is on another thread, which commits the events of
 * all shards in one batch with one fsync.
 */
export class SharedJournal extends EventJournal {
  /** Called for each message forwarded from another shard, in order. Call `keep()` to hold its publication. */
  onForwarded: (forwarded: ForwardedMessage) => void = () => {};
  /** Called before each page of {@link onForwarded} calls. */
  onForwardedPage: () => void = () => {};
  /** Called if this shard has created a session for a client that already has one. Set by the consumer. */
  onConflict: (clientId: string, session: number) => void = () => {};
  /** Maximum number of shards that share the store. A shard's number modulo this value is its index. */
  shardCount = 1;
  /** Upper bound of the indexes in use. Grows when a node joins. */
  indexCount = 1;
  /** The changes of retained messages by all shards, in commit order. */
  readonly retainedChanges: RetainedFollower;
  readonly #port: StorePort<ToStore, FromStore>;
  readonly #sink: RemoteSink;
  readonly #lease: Lease | null;
  readonly #restored = Promise.withResolvers<Extract<FromStore, { kind: "restored" }>>();
  readonly #lookups = new PendingCalls<SessionOwner>();
  #visitor: StoreVisitor | null = null;
  /** Number of the last forwarded message that this shard has processed. */
  #taken = 0;
  #waiting = 0;
  /** The value of `#waiting` when the pending page was requested. */
  #waitingThen = 0;
  /** For each batch forwarded to this shard: its message count and last number. */
  #batches: { readonly last: number; readonly count: number }[] = [];
  /** True while a page is requested. Also true initially, so that no page arrives before the shard is ready. */
  #asking = true;
  #hasSteps = false;

  constructor({ port, shardIndex, lease = null, flushPolicy = null, ...clocks }: SharedJournalDependencies) {
    const sink = new RemoteSink(port);
    super(sink, clocks, flushPolicy);
    this.#sink = sink;
    this.#lease = lease;
    this.#port = port;
    this.retainedChanges = new RetainedFollower(
      () => port.send({ kind: "retainedChanges" }),
      (stored) => this.monotonicOf(stored),
    );
    this.log.shardIndex = shardIndex;
    this.#restored.promise.catch(() => {
      // The caller of `restore` receives the error. Without a caller, it does not matter.
    });
    port.onMessage = (message) => this.#receive(message);
  }

  override get refuses(): boolean {
    return this.isCutOff || super.refuses;
  }

  override get isCutOff(): boolean {
    return this.#lease !== null && this.#lease.isOver;
  }

  get cutOffMilliseconds(): number {
    return this.#lease?.overMilliseconds ?? 0;
  }

  get isReplicated(): boolean {
    return this.#lease !== null;
  }

  override get isTaken(): boolean {
    return this.#lease !== null && this.#lease.isTaken;
  }

  /** A batch counts in full until its last message has arrived. */
  override get arriving(): number {
    let messages = 0;
    for (const { last, count } of this.#batches) if (last > this.#taken) messages += count;
    return messages;
  }

  /**
   * Passes this shard's stored data to the visitor. Call once, before anything is recorded.
   * @throws AkasaError `store_damaged`
   */
  async restore(visitor: StoreVisitor): Promise<void> {
    this.#visitor = visitor;
    this.#port.send({ kind: "restore" });
    const { lastSession, lastBody, freeBodies, lastForwarded, shardCount, indexCount } = await this.#restored.promise;
    this.#taken = Math.max(this.#taken, lastForwarded);
    this.#visitor = null;
    this.shardCount = shardCount;
    this.indexCount = indexCount;
    this.log.stride = shardCount;
    this.log.lastSession = numberBefore(lastSession, this.log.shardIndex ?? 0, shardCount);
    this.log.lastBody = numberBefore(lastBody, this.log.shardIndex ?? 0, shardCount);
    this.bodyNumbers.restored(freeBodies);
  }

  /** True while nothing is in flight to or from the store. */
  get isQuiet(): boolean {
    return this.pending <= this.committed && !this.#asking && this.#waiting <= this.#taken;
  }

  /** Looks up a client's stored session. A `current` lookup includes all earlier commits, so it needs a quorum. */
  ownerOf(clientId: string, consistency: "current" | "local"): Promise<SessionOwner> {
    const isCurrent = consistency === "current";
    return this.#lookups.call((id) => this.#port.send({ kind: "owner", id, clientId, isCurrent }));
  }

  /** Starts receiving messages forwarded from other shards. */
  takeForwarded(): void {
    this.#asking = true;
    this.#waitingThen = this.#waiting;
    this.#port.send({ kind: "forwardedMessages", after: this.#taken });
  }

  #receive(message: FromStore): void {
    switch (message.kind) {
      case "part":
        return this.#takePart(message);
      case "time":
        this.log.time.ahead = message.ahead;
        if (!this.#hasSteps) this.log.time.steps = initialSteps(message.ahead);
        return undefined;
      case "clockSteps":
        this.#hasSteps = true;
        this.log.time.steps = message.steps;
        return undefined;
      case "restored":
        return this.#restored.resolve(message);
      case "failed":
        if (message.id === 0) this.#restored.reject(errorOf(message));
        return this.#sink.receive(message);
      case "owner":
        return this.#lookups.resolve(message.id, message.owner);
      case "conflict":
        return this.onConflict(message.clientId, message.session);
      case "waiting":
        this.#waiting = Math.max(this.#waiting, message.last);
        this.#batches.push(message);
        return this.#askForMore();
      case "forwardedMessages":
        return this.#takePage(message.page);
      case "retainedChanges":
        return this.retainedChanges.take(message);
      default:
        return this.#sink.receive(message);
    }
  }

  #takePart({ values, queues, marks, forwardedMessages }: Extract<FromStore, { kind: "part" }>): void {
    const visitor = this.#visitor as StoreVisitor;
    const monotonicOf = (wall: number): number => this.monotonicOf(wall);
    try {
      for (const value of unpackValues(values)) visitEntry(readSingleEvent(value), visitor, monotonicOf);
      for (const queue of queues) visitor.queue(queue);
      for (const mark of marks) visitor.mark?.(mark);
      if (forwardedMessages !== null) this.#visitForwardedPage(forwardedMessages, visitor, null);
    } catch (error) {
      this.#restored.reject(error);
    }
    this.#port.send({ kind: "took" });
  }

  #takePage(page: ForwardedPage): void {
    if (page.numbers.length > 0) this.onForwardedPage();
    this.#visitForwardedPage(page, { forwarded: (forwarded) => this.onForwarded(forwarded) }, new LastTopic());
    this.#asking = false;
    // Messages announced since the request may have been committed after the page was read.
    if (page.numbers.length === 0 && this.#waiting === this.#waitingThen) {
      this.#waiting = this.#taken;
      this.#batches = [];
    }
    this.#batches = this.#batches.filter(({ last }) => last > this.#taken);
    this.#askForMore();
    // Processing the page may be the only work in this turn.
    this.onCommitted();
  }

  #visitForwardedPage(page: ForwardedPage, visitor: Pick<StoreVisitor, "forwarded">, topics: LastTopic | null): void {
    const monotonicOf = (wall: number): number => this.monotonicOf(wall);
    for (const [index, value] of unpackValues(page.values).entries()) {
      const shardIndex = page.shardIndexes[index] as number;
      const number = page.numbers[index] as number;
      if (shardIndex === this.log.shardIndex) this.#taken = Math.max(this.#taken, number);
      visitForwarded({ shardIndex, number, value }, visitor, monotonicOf, topics);
    }
  }

  #askForMore(): void {
    if (this.#asking || this.#waiting <= this.#taken) return;
    this.takeForwarded();
  }
}
