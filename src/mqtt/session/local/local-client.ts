import { assert, type Random } from "../../../foundation/base/mod.ts";
import { parseFilter, type Qos, type TopicFilter } from "../../../foundation/protocol/mod.ts";
import type { DeliveryOptions } from "../../router/mod.ts";
import { firstFlowNumber, type Publication, type StateRecord } from "../../../storage/store/mod.ts";
import type { LocalSession } from "./local-session.ts";
import { type ClientWriter, SendResult } from "../delivery/client-writer.ts";
import type { QueueLimits } from "../settings.ts";
import { subscribeSession, unsubscribeSession } from "../subscribe-session.ts";
import type { SessionContext } from "../session-context.ts";
import { takePuback } from "../queue/acknowledgements.ts";

/** Shard services that a {@link LocalClient} depends on. */
export interface LocalClientDependencies extends Pick<SessionContext, "sessions" | "router" | "journal"> {
  /** Chooses the first message number of a new session. */
  readonly random: Random;
  /** Starts a turn. All records are committed at the end of the turn. */
  readonly beginTurn: () => void;
  /** Calls `step` at the end of each turn until it returns true. */
  readonly atTurnEnd: (step: () => boolean) => void;
}

/** Options of a {@link LocalClient}. */
export interface LocalClientOptions {
  /** Must start with a prefix that network clients cannot use: see `isReservedClientId`. */
  readonly clientId: string;
  readonly queueLimits: QueueLimits;
  /** True to reject publishers while the queue is full. By default, messages are dropped and counted. */
  readonly refusesWhenFull?: boolean;
  /** Returns true for messages that the client filters out, which never cause a rejection. Default: none. */
  readonly filtersOut?: (publication: Publication) => boolean;
  /** True to leave the session's subscriptions out of the statistics. Default: unchanged, and false at first. */
  readonly isInternal?: boolean;
  /** Maximum number of unacknowledged messages; at most 65,535. */
  readonly windowMessages: number;
  /** Unacknowledged bytes at which delivery pauses. */
  readonly windowBytes: number;
  /**
   * Receives a message, whose bytes are valid only during the call. `number` increases with each message, stays the
   * same on redelivery, and is never reused.
   */
  readonly receive: (publication: Publication, number: number) => void;
}

/**
 * An in-process client with a persistent session. It behaves like a network client that subscribes at QoS 1: messages
 * are queued in the store while it is offline or slow, and are redelivered until it acknowledges them.
 */
export class LocalClient implements ClientWriter {
  readonly session: LocalSession;
  readonly #dependencies: LocalClientDependencies;
  readonly #options: LocalClientOptions;
  /** Ring buffers with the packet identifiers and sizes of unacknowledged messages. */
  readonly #packetIds: Uint16Array;
  readonly #bytes: Float64Array;
  readonly #numbers: Float64Array;
  /** The packet identifiers of the messages that were set aside, by message number. */
  readonly #aside = new Map<number, number>();
  #oldest = 0;
  #count = 0;
  #windowBytes = 0;
  #lastNumber: number;
  #pumping = false;
  #closed = false;

  constructor(options: LocalClientOptions, dependencies: LocalClientDependencies) {
    const { windowMessages, isInternal } = options;
    this.#options = options;
    this.#dependencies = dependencies;
    this.#packetIds = new Uint16Array(windowMessages);
    this.#bytes = new Float64Array(windowMessages);
    this.#numbers = new Float64Array(windowMessages);
    const numberBase = firstFlowNumber(dependencies.random);
    // Used if there is no store to provide sequence numbers.
    this.#lastNumber = numberBase;
    dependencies.beginTurn();
    this.session = dependencies.sessions.openLocal(options, this, numberBase);
    if (isInternal !== undefined)
      dependencies.router.setInternal(this.session, this.session.subscriptions, { isInternal });
  }

  get sendQuota(): number {
    return Math.min(0xffff, this.#packetIds.length + this.#aside.size);
  }

  /** Number of unacknowledged messages, without those that were set aside. */
  get taken(): number {
    return this.#count;
  }

  /** Total bytes of the unacknowledged messages. */
  get takenBytes(): number {
    return this.#windowBytes;
  }

  /** Returns the unacknowledged message at `index` (oldest first), or null if the index is out of range. */
  message(index: number): Publication | null {
    const { outbox } = this.session;
    if (outbox === null || index >= this.#count) return null;
    const packetId = this.#packetIds[(this.#oldest + index) % this.#packetIds.length] as number;
    return outbox.publication(outbox.find(packetId));
  }

  /** Returns the number that `receive` got with the message at `index`. */
  numberOf(index: number): number {
    return this.#numbers[(this.#oldest + index) % this.#packetIds.length] as number;
  }

  /** Returns the age of the oldest unacknowledged message in seconds. @param now monotonic milliseconds */
  oldestSeconds(now: number): number {
    return Math.max(0, now - (this.message(0)?.receivedAt ?? now)) / 1000;
  }

  get congested(): boolean {
    return this.#windowBytes >= this.#options.windowBytes;
  }

  /** Replaces the session's subscriptions with these filters. Queued messages are kept. */
  subscribe(filters: readonly TopicFilter[]): void {
    const { subscriptions } = this.session;
    this.#beginChange();
    const removed = [...subscriptions].filter(({ node }) => !filters.includes(node.filter));
    for (const subscription of removed) unsubscribeSession(this.session, subscription);
    const options = { qos: 1 as Qos, noLocal: false, retainAsPublished: true, retainHandling: 2 } as const;
    for (const filter of filters) {
      const target = parseFilter(filter);
      if (target !== null) subscribeSession(this.session, { target, options, identifier: 0 });
    }
  }

  /** Replaces the session's state records. The change is committed at the end of the turn. */
  replaceRecords(records: readonly StateRecord[]): void {
    this.#beginChange();
    this.session.replaceRecords(records);
  }

  /** Runs `queue`, whose messages are committed with the acknowledgements of this turn, and start no commit. */
  recordLazily(queue: () => void): void {
    const log = this.session.durable?.log;
    if (log === undefined) queue();
    else log.lazily(queue);
  }

  #beginChange(): void {
    this.#dependencies.beginTurn();
    this.#dependencies.journal.begin();
  }

  /** Moves the oldest message out of the window without acknowledging it, and returns it. */
  setAside(): Publication {
    const { outbox } = this.session;
    const packetId = this.#packetIds[this.#oldest] as number;
    outbox?.unshare(outbox.find(packetId));
    const message = this.message(0);
    assert(message !== null, "the window has a message");
    this.#aside.set(this.numberOf(0), this.#shift());
    this.pumpLater();
    return message;
  }

  /** Removes the oldest message from the window, and returns its packet identifier. */
  #shift(): number {
    const index = this.#oldest;
    this.#oldest = (index + 1) % this.#packetIds.length;
    this.#count--;
    this.#windowBytes -= this.#bytes[index] as number;
    return this.#packetIds[index] as number;
  }

  /** Acknowledges messages that were set aside. */
  acknowledgeAside(numbers: readonly number[]): void {
    if (this.#closed) return;
    this.#beginChange();
    for (const number of numbers) {
      const packetId = this.#aside.get(number);
      this.#aside.delete(number);
      if (packetId !== undefined) takePuback(this.session, packetId);
    }
    this.pumpLater();
  }

  /** Acknowledges the oldest `count` messages, which removes them permanently. */
  acknowledge(count: number): void {
    if (this.#closed) return;
    this.#beginChange();
    for (let left = Math.min(count, this.#count); left > 0; left--) takePuback(this.session, this.#shift());
    this.session.noteRoom();
    if (this.session.queued > 0) this.pumpLater();
  }

  /** Disconnects. Unacknowledged messages are redelivered to the next client with the same identifier. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#dependencies.beginTurn();
    this.#dependencies.sessions.leaveLocal(this.session);
  }

  /** Disconnects, and deletes the session with its subscriptions and messages. */
  deleteSession(): void {
    this.#closed = true;
    this.#beginChange();
    this.#dependencies.sessions.end(this.session);
  }

  /** Resolves when everything recorded so far is durable. */
  committed(): Promise<void> {
    return this.#dependencies.journal.settled();
  }

  /**
   * Returns the arrival time of the oldest message in monotonic milliseconds, or null if none is found. Does not
   * deliver the message, and also works after {@link close}.
   */
  async oldestArrival(): Promise<number | null> {
    const { outbox, durable } = this.session;
    if (outbox !== null && outbox.next >= 0) return outbox.publication(outbox.next)?.receivedAt ?? null;
    const [oldest] = (await durable?.readMessages(durable.loadedTo, 1, 1, 0)) ?? [];
    return oldest?.publication?.receivedAt ?? null;
  }

  sendPublish(publication: Publication, _: DeliveryOptions, _flags: number, packetId: number): SendResult {
    const { outbox, persistent } = this.session;
    const index = (this.#oldest + this.#count) % this.#packetIds.length;
    const bytes = publication.keptBytes;
    this.#count++;
    this.#packetIds[index] = packetId;
    this.#bytes[index] = bytes;
    this.#windowBytes += bytes;
    const number = persistent && outbox !== null ? outbox.sequence(outbox.find(packetId)) : ++this.#lastNumber;
    this.#numbers[index] = number;
    this.#options.receive(publication, number);
    return SendResult.sent;
  }

  /** Starts or continues delivery, beginning with the queued messages. */
  pumpLater(): void {
    if (this.#pumping) return;
    this.#pumping = true;
    this.#dependencies.atTurnEnd(() => {
      this.#pumping = false;
      if (!this.#closed && this.session.pump()) this.pumpLater();
      this.session.noteRoom();
      return true;
    });
  }

  /** Never needed: this client subscribes at QoS 1. */
  sendPubrel(): void {}

  /** Network clients cannot take over the session, because its identifier is reserved. */
  takenOver(): void {
    this.close();
  }
}
