import type { Qos } from "../../foundation/protocol/mod.ts";
import type { StateRecord } from "./events/state-record.ts";
import type { Publication } from "./publication.ts";

/** A queued message read from the store. */
export interface StoredMessage {
  readonly sequence: number;
  /** Null if the client has the message and only PUBREL is pending. */
  readonly publication: Publication | null;
  /** True if the stored message is missing or corrupt and cannot be delivered. */
  readonly isLost: boolean;
  readonly qos: Qos;
  readonly retain: boolean;
  /** The matching subscription has Retain As Published. */
  readonly retainAsPublished: boolean;
  readonly identifiers: readonly number[] | null;
  /** `$share/<name>/<filter>` for a shared subscription, otherwise empty. */
  readonly shared: string;
  readonly storedBytes: number;
  /** Number of its body. */
  readonly body: number;
}

/** The range of a session's queue to read. */
export interface QueueRequest {
  readonly session: number;
  /** Read only messages with a larger sequence. */
  readonly after: number;
  /** Maximum number of messages. */
  readonly messagesMax: number;
  /** Reading stops after this many bytes, but returns at least one message. */
  readonly bytesMax: number;
  /** The shared bodies that the caller has in memory. The result omits them: see `StoredPage.shareBodies`. */
  readonly knownBodies?: readonly number[];
}

/** Totals of a session's stored queue. */
export interface StoredQueue {
  readonly session: number;
  readonly messages: number;
  readonly bytes: number;
  readonly lastSequence: number;
  /**
   * Sequence of the last message before the last gap of at least {@link sequenceGap}; 0 if there is none. Valid only
   * for a session that has a handoff marker.
   */
  readonly beforeGap: number;
  /** The stored time before which no message expires. */
  readonly expiresAt: number;
}

/** Number of sequences skipped in a queue during a handoff, before the messages that the new shard records. */
export const sequenceGap = 0x10_0000;

/** A message or control record forwarded between shards, as read from the store. */
export interface ForwardedMessage {
  /** Index of the receiving shard. */
  readonly shardIndex: number;
  /** Increases with each message to the shard. */
  readonly number: number;
  /** True for a handoff marker. `header` then contains the session (6 bytes) and the claim's timestamp (8 bytes). */
  readonly isMark: boolean;
  /** True if the sender did not address the message to this slot, which gets it through a redirect. */
  readonly isRedirected: boolean;
  /** Index of the sending shard. */
  readonly from: number;
  /** The kind of content. Like `header`, it is opaque to the store. */
  readonly what: number;
  readonly header: Buffer;
  readonly publication: Publication | null;
}

/** A handoff marker: after it, one shard sends a session's messages to the session's new shard. */
export interface SessionMark {
  readonly session: number;
  /** Timestamp of the claim. Later claims have larger timestamps. */
  readonly timestamp: number;
  /** Index of the sending shard. */
  readonly from: number;
  /** Number of the first message to which the marker applies. */
  readonly number: number;
  readonly oldShardIndex: number;
  readonly newShardIndex: number;
  /** In the new shard's own marker, the sequence after which that shard records messages. 0 in other markers. */
  readonly arrivesBehind: number;
  /** True if the old shard also records these messages until the handoff. Not in format 1. */
  readonly oldKeepsAll: boolean;
}

/** A delayed message read from the store. */
export interface StoredDelayed {
  /** Index of the shard that accepted the message. `number` is unique on that shard. */
  readonly shardIndex: number;
  readonly number: number;
  /** Publication time, in wall clock milliseconds. */
  readonly due: number;
  readonly publication: Publication;
}

/** Receives a store's contents in the order of these methods. A session precedes its data. */
export interface StoreVisitor {
  session(session: number, clientId: string, expirySeconds: number): void;
  /** Receives the encoded `LastConnection` directly before the presence, if it was recorded. */
  lastConnection?(session: number, encoded: string): void;
  /** `offlineSince` in wall clock milliseconds, 0: it was online when the process ended. */
  presence(session: number, offlineSince: number, sentTo: number, quota: number): void;
  /** Index of the shard that had the session; null: there was one shard. */
  shardIndex?(session: number, shardIndex: number | null): void;
  subscription(session: number, filter: string, options: number, identifier: number): void;
  will(session: number, publication: Publication, delaySeconds: number): void;
  /** Receives an incoming QoS 2 message's packet identifier that awaits PUBREL. */
  received(session: number, packetId: number): void;
  queue(queue: StoredQueue): void;
  /** The message refers to a buffer of the store. To use the message after the call, call `keep()`. */
  retained(publication: Publication): void;
  /** Receives a marker of a handoff that was in progress at the last exit. */
  mark?(mark: SessionMark): void;
  /** Receives a message that was in flight between shards at the last exit. */
  forwarded?(forwarded: ForwardedMessage): void;
  delayed?(delayed: StoredDelayed): void;
  /** Receives the will of a connected client without a stored session. `due` is its grace period in milliseconds. */
  lastWill?(will: StoredDelayed): void;
  /** Older data passes its records to {@link subscription} instead: see `recordOfFilter`. */
  record?(session: number, record: StateRecord): void;
}

/**
 * Marks a subscription that an operator or a program has made, in a bit that SUBSCRIBE reserves. A release that ignores
 * the bit checks the subscription like any other, so the bit needs no format version.
 */
export const assignedBit = 0x40;

/** Whether a subscription still waits for retained messages. */
export type ReplayMark = "finished" | "unfinished";

const unfinishedBit = 0x80;

/** Adds the mark to a subscription's options byte. An older release ignores it, like {@link assignedBit}. */
export function withReplayMark(options: number, mark: ReplayMark): number {
  return mark === "finished" ? options : options | unfinishedBit;
}

/** Reads the mark of {@link withReplayMark}. */
export function replayMarkOf(options: number): ReplayMark {
  return (options & unfinishedBit) === 0 ? "finished" : "unfinished";
}

/** Returns the options byte as SUBSCRIBE has it. */
export function withoutMarks(options: number): number {
  return options & ~(assignedBit | unfinishedBit);
}

/**
 * Begins the records of a replay's position, which are stored as subscriptions. No valid filter begins like this, so no
 * client can change these records, and a release that does not know them skips them.
 */
export const replayRecordPrefix = "#replay";
