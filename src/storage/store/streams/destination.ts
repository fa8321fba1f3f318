// The stored definitions and counters of streams and queues. "Destination" is the common term for both.
import type { TopicFilter, TopicName } from "../../../foundation/protocol/mod.ts";

interface CommonDefinition {
  /** Qualified if the destination belongs to a tenant, like {@link filter}. Unique among destinations of one kind. */
  readonly name: string;
  readonly filter: TopicFilter;
  /** Absent if there are none. */
  readonly extraFilters?: readonly TopicFilter[];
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
  /** Only this many of each topic's newest messages are kept. Absent if there is no limit. */
  readonly messagesPerTopicMax?: number;
  /** For the consumer groups; see {@link QueueDefinition}. Absent for the defaults. */
  readonly orderBy?: string;
  readonly ackTimeoutSeconds?: number;
  /** The limits in each node's configuration. Absent while they are equal, and after a reload. */
  readonly wantedLimits?: Readonly<Record<string, StreamLimits>>;
}

/** The limits of a stream. */
export type StreamLimits = Pick<StreamDefinition, "messagesMax" | "bytesMax" | "ageSecondsMax" | "messagesPerTopicMax">;

/** The settings of a queue. Its limits include its dead letters. Optional settings omit their defaults. */
export interface QueueDefinition extends CommonDefinition {
  readonly kind: "queue";
  readonly attemptsMax: number;
  readonly ackTimeoutSeconds: number;
  readonly whenFull: "refuse" | "drop_newest";
  readonly retryDelaySeconds?: number;
  readonly retryDelaySecondsMax?: number;
  /** `topic`, or `levels:` and their indexes. */
  readonly orderBy?: string;
  readonly workerQosMin?: number;
  readonly deadLetterAgeSecondsMax?: number;
  /** Present if the queue is the window of a consumer group. See consumer-group.ts. */
  readonly group?: GroupIdentity;
}

/** Like a shared subscription, a consumer group is identified by its name together with its filter. */
export interface GroupIdentity {
  /** The identifier of the stream. */
  readonly stream: number;
  readonly name: string;
  /** Narrows the stream; qualified if the stream belongs to a tenant. */
  readonly filter: TopicFilter | null;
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
  /** Absent until the first purge. */
  purged?: number;
  /** Messages that a recount has not found. Absent until the first loss, and reset by a repair. */
  lost?: number;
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
  /** How many of them have not responded since a timeout. Absent if none. */
  readonly unresponsive?: number;
  /** The filters that narrow their subscriptions; null if they may want every topic. */
  readonly filters: readonly TopicFilter[] | null;
}

/** The committed state of a queue. */
export interface QueueStatus extends Readonly<QueueCounters> {
  readonly inflight: number;
  /** Messages that have failed and are being retried. */
  readonly failing: number;
}

/** A message that may have become available. Its topic is null if it is unknown. */
export type QueueNotice = readonly [offset: number, topic: TopicName | null];

/** The messages that were returned, retried or unblocked since a version. */
export interface QueueNotices {
  readonly items: readonly QueueNotice[];
  /** True if the items also have all new messages that are available. */
  readonly includesAppends: boolean;
}

/** The committed state of a destination. */
export interface DestinationStatus {
  readonly id: number;
  /** The offset that the next message gets, which is also the number of messages ever appended. */
  readonly next: number;
  /** Null for a stream. */
  readonly queue: QueueStatus | null;
  /** The version of a queue's last change. */
  readonly version?: number;
  /** Absent if any message of the queue may have become available. */
  readonly notices?: QueueNotices;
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
  /** Before this offset, the client gets only the latest message of each topic. */
  readonly latestBefore?: number;
}
