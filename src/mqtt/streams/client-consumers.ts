import type { Connection, ConnectionEnd, Consumers } from "../connection/mod.ts";
import { isFailure, ReasonCode } from "../../foundation/protocol/mod.ts";
import type { Subscription } from "../router/mod.ts";
import type { Session } from "../session/mod.ts";
import type { QueueWorker } from "./queue-worker.ts";
import type { StreamReader } from "./stream-reader.ts";
import type { SubscriptionOutput } from "./subscription-output.ts";

/** One subscription to a stream or queue. */
export interface Consumer {
  /** The destination's identifier. */
  readonly id: number;
  readonly output: SubscriptionOutput;
  /** Null for a queue, and while the position is being read from the store. */
  reader: StreamReader | null;
  worker: QueueWorker | null;
}

/** A message that awaits its PUBACK. */
interface Sent {
  readonly consumer: Consumer;
  readonly offset: number;
  readonly claim: number;
}

/** The broker ends a connection with these codes for its own reasons, so the attempts of its worker do not count. */
const blamelessCodes: ReadonlySet<ReasonCode | null> = new Set([
  ReasonCode.serverShuttingDown,
  ReasonCode.useAnotherServer,
  ReasonCode.serverMoved,
]);

/** The session's queue waits at most this long for a read or a claim. */
const turnMillisecondsMax = 250;

/** The readers and workers of one connection. */
export class ClientConsumers implements Consumers {
  readonly connection: Connection;
  readonly session: Session;
  /** In the order in which they get free packet identifiers: the consumer that was served last comes last. */
  readonly all: Map<Subscription, Consumer> = new Map();
  /** By packet identifier. A message that has timed out stays here, because its identifier stays reserved. */
  readonly #sent = new Map<number, Sent>();
  /** The consumers that had no room, because it was reserved for a worker. */
  readonly #yielded = new Set<Consumer>();
  #hasSettledJob = false;
  /** With a window of one message, these consumers alternate with the session's queue. A running turn is its timer. */
  #turn: "due" | { cancel(): void } | "over" = "due";

  constructor(connection: Connection, session: Session) {
    this.connection = connection;
    this.session = session;
  }

  get inflight(): number {
    return this.#sent.size;
  }

  claimsTurn(): boolean {
    if (this.#turn === "over") this.#turn = "due";
    else if (this.#turn === "due") {
      this.pump();
      if (![...this.all.values()].some(expectsMessage)) return false;
      const { loop } = this.connection.context.dependencies;
      this.#turn = loop.after(turnMillisecondsMax, () => {
        loop.wake();
        this.#endTurn();
      });
    }
    return this.#turn !== "due";
  }

  /** Lets the session's queue continue. */
  #endTurn(): void {
    if (typeof this.#turn === "string") return;
    this.#turn.cancel();
    this.#turn = "over";
    this.connection.pumpLater();
  }

  sent(subscription: Subscription, packetId: number, sent: Sent): void {
    this.#endTurn();
    this.#sent.set(packetId, sent);
    if (this.all.size > 1 && this.all.delete(subscription)) this.all.set(subscription, sent.consumer);
  }

  /**
   * Returns how many QoS 1 messages a consumer can send. A worker gets its message only after a claim, so the consumers
   * behind it leave it a packet identifier. Otherwise a replay would delay all jobs until it ends.
   */
  roomOf(consumer: Consumer): number {
    let room = this.session.queue.directRoom;
    if (room === 0 || this.all.size === 1) return room;
    for (const ahead of this.all.values()) {
      if (ahead === consumer) break;
      if (ahead.worker?.expectsMessage === true && ahead.output.isWindowed && ahead.output.isActive()) room--;
    }
    if (room <= 0) this.#yielded.add(consumer);
    return Math.max(0, room);
  }

  /** Wakes the consumers that have left their room to a worker. */
  wakeYielded(): void {
    for (const { reader, worker } of this.#yielded) (reader ?? worker)?.wake();
    if (this.#yielded.size === 0) this.#endTurn();
    this.#yielded.clear();
  }

  start(): void {
    for (const { output } of this.all.values()) output.isStarted = true;
    this.pump();
  }

  pump(): void {
    for (const { reader, worker } of this.all.values()) (reader ?? worker)?.wake();
  }

  puback(packetId: number, reasonCode: number): void {
    const sent = this.#sent.get(packetId);
    if (sent === undefined) return;
    this.#sent.delete(packetId);
    this.#hasSettledJob ||= sent.consumer.worker !== null;
    sent.consumer.reader?.acknowledge(sent.offset);
    // The jobs of the connection's other subscriptions have waited in the same buffer.
    const sentAt = this.all.size > 1 ? sent.consumer.worker?.held.get(sent.offset)?.sentAt : undefined;
    if (sentAt !== undefined) {
      for (const other of this.all.values()) if (other !== sent.consumer) other.worker?.extend(sentAt);
    }
    sent.consumer.worker?.settle(sent, isFailure(reasonCode) ? "rejected" : null);
  }

  /** Restarts the timeouts of the messages that the connection holds of a queue. */
  extend(id: number): void {
    const holders = new Set(Array.from(this.#sent.values(), ({ consumer }) => consumer));
    for (const consumer of holders) if (consumer.id === id) consumer.worker?.extend();
  }

  unsubscribe(subscription: Subscription): void {
    const consumer = this.all.get(subscription);
    this.all.delete(subscription);
    if (consumer === undefined) return;
    // [MQTT-3.10.4-3] The worker gets no more messages, but may still acknowledge those that it holds.
    consumer.output.isStarted = false;
    consumer.reader?.close();
    consumer.worker?.retire();
    this.wakeYielded();
  }

  leave({ reasonCode, byClient = false }: ConnectionEnd): void {
    if (typeof this.#turn !== "string") this.#turn.cancel();
    const isOrderly = byClient && !isFailure(reasonCode ?? ReasonCode.success);
    // A worker that leaves in good order has not begun its prefetched jobs. If it has finished no job at all, its first
    // job may be why it leaves, and must not be retried forever.
    const blamed =
      isOrderly && !this.#hasSettledJob ? [...this.#sent.values()].find((sent) => sent.claim > 0) : undefined;
    blamed?.consumer.worker?.settle(blamed, "disconnected");
    const workers = new Set([...this.all.values(), ...Array.from(this.#sent.values(), ({ consumer }) => consumer)]);
    // These messages are not resent with the session. A stream continues at its cursor, and a queue redelivers.
    for (const packetId of this.#sent.keys()) this.session.queue.abandon(packetId);
    this.#sent.clear();
    this.all.clear();
    for (const { reader, worker } of workers) {
      reader?.store("prompt");
      reader?.close();
      worker?.close(isOrderly || blamelessCodes.has(reasonCode) ? null : "disconnected");
    }
  }
}

function expectsMessage({ output, reader, worker }: Consumer): boolean {
  return output.isWindowed && output.isActive() && (reader ?? worker)?.expectsMessage === true;
}
