// The stored definitions and counters of streams and queues. "Destination" is the common term for both.
import type { TopicFilter } from "../../protocol/mod.ts";

interface CommonDefinition {
  /** Qualified if the destination belongs to a tenant, like {@link filter}. Unique among destinations of one kind. */
  readonly name: string;
  readonly filter: TopicFilter;
  /** Null: no limit. */
  readonly messagesMax: number | null;
  /** Counts topics, properties and payloads, and some bytes of overhead per message. Null: no limit. */
  readonly bytesMax: number | null;
}

/** The settings of a stream. Beyond a limit, the oldest messages are deleted. */
export interface StreamDefinition extends CommonDefinition {
  readonly kind: "stream";
  /** Null: no limit. */
  readonly ageSecondsMax: number | null;
}

/** The settings of a queue. Its limits include its dead letters. */
export interface QueueDefinition extends CommonDefinition {
  readonly kind: "queue";
  readonly attemptsMax: number;
  readonly ackTimeoutSeconds: number;
  readonly whenFull: "refuse" | "drop_newest";
}

/** The settings of a stream or queue. */
export type DestinationDefinition = StreamDefinition | QueueDefinition;

/** A stored stream or queue. */
export interface Destination {
  /** Never reused, not even by a later destination of the same name. */
  readonly id: number;
  readonly definition: DestinationDefinition;
  /**
   * The nodes whose configuration declares the destination; a standalone broker's name is empty. Null if it was
   * created through the API. With an empty list the destination is inactive: it keeps its data and takes no messages.
   */
  readonly declaredBy: readonly string[] | null;
}

/** The counters of a queue. They are the same on every node. */
export interface QueueCounters {
  /** Messages that wait or are in flight, and their size. */
  messages: number;
  bytes: number;
  deadLetters: number;
  deadLetterBytes: number;
  /** Totals since the queue was created. */
  acknowledged: number;
  redelivered: number;
  expired: number;
  /** True if a message with an expiry interval was appended since the queue was last empty. */
  mayExpire: boolean;
  /** Incremented when a message in flight becomes available again. */
  returns: number;
  /** Incremented when a dead letter becomes available again. */
  retries: number;
  /** By slot, if a store has several. Slots without workers are left out. */
  workersBy: Readonly<Record<number, SlotWorkers>>;
  /** The last slot that got messages. */
  lastClaimant: number;
  /** The messages and bytes that each slot has appended, from which a shard derives its uncommitted appends. */
  appendedBy: Record<number, readonly [messages: number, bytes: number]>;
}

/** The totals of a queue since it was created. */
export type QueueTotals = Readonly<Pick<QueueCounters, "acknowledged" | "redelivered" | "expired">>;

/** The workers that a queue has in one slot. */
export interface SlotWorkers {
  readonly count: number;
  /** The filters that narrow their subscriptions; null if they may want every topic. */
  readonly filters: readonly TopicFilter[] | null;
}

/** The committed state of a queue. */
export interface QueueStatus extends Readonly<QueueCounters> {
  readonly inflight: number;
  /** The lowest offset that waits for a redelivery; the queue's next offset if there is none. */
  readonly lowestReturned: number;
}

/** The committed state of a destination. */
export interface DestinationStatus {
  readonly id: number;
  /** The offset that the next message gets, which is also the number of messages ever appended. */
  readonly next: number;
  /** Null for a stream. */
  readonly queue: QueueStatus | null;
}

/** The position of a persistent session's subscription in a stream. */
export interface StreamCursor {
  readonly id: number;
  readonly session: number;
  /** The subscription's filter, such as `$stream/telemetry/plant/#`; qualified if the client has a tenant. */
  readonly filter: string;
  readonly clientId: string;
  /** The client has acknowledged all messages before this offset. */
  readonly offset: number;
}
