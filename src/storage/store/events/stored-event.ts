import type { Qos } from "../../../foundation/protocol/mod.ts";
import type { StoredDelayed, StoredMessage } from "../stored-message.ts";
import { numberAt } from "./big-endian.ts";
import { damaged } from "./damaged.ts";
import type { Presence } from "./event-log.ts";
import {
  delayedMessageAt,
  eventHead,
  EventType,
  noShardIndex,
  numberBytes,
  QueuedBit,
  queuedLayout,
  forwardedLayout,
} from "./event-type.ts";
import { readStateRecord, type StateRecord } from "./state-record.ts";
import type { ReplicaPosition } from "./position-event.ts";

/** A decoded event that is the value of an entry. Messages stay encoded; decode them with `readMessage`. */
export type StoredEvent =
  | {
      readonly kind: "session";
      readonly session: number;
      readonly expirySeconds: number;
      readonly clientId: string;
    }
  | ({ readonly kind: "presence"; readonly session: number } & Presence)
  | {
      readonly kind: "subscribed";
      readonly session: number;
      readonly options: number;
      readonly identifier: number;
      readonly filter: string;
    }
  | { readonly kind: "recorded"; readonly session: number; readonly record: StateRecord }
  | ({ readonly kind: "queued"; readonly session: number } & Omit<StoredMessage, "publication" | "isLost">)
  | { readonly kind: "retained"; readonly message: Buffer }
  | { readonly kind: "will"; readonly session: number; readonly delaySeconds: number; readonly message: Buffer }
  | { readonly kind: "taken"; readonly session: number; readonly packetId: number }
  | {
      /** `mark` is a handoff marker. */
      readonly kind: "forwarded" | "mark";
      /** Index of the sending shard. */
      readonly from: number;
      readonly shardIndexes: readonly number[];
      readonly what: number;
      readonly header: Buffer;
      /** Empty for a control record. */
      readonly message: Buffer;
    }
  | ({ readonly kind: "delayed" | "lastWill"; readonly message: Buffer } & Omit<StoredDelayed, "publication">)
  | ({ readonly kind: "position"; readonly lastForwarded: number } & ReplicaPosition);

/** Minimum data length of each event type, indexed by type. */
const restMin: readonly number[] = [
  0, 10, 20, 8, 11, 6, 29, 29, 18, 18, 19, 0, 29, 8, 8, 8, 6, 8, 24, 16, 33, 8, 33, 8, 32, 8, 6, 25, 2, 7, 7, 22,
];

/** Returns the end offset of the event at `at`. Throws {@link damaged} if its type or length is invalid. */
export function eventEnd(bytes: Buffer, at: number, end: number): number {
  if (at + eventHead > end) throw damaged("truncated event");
  const minimum = restMin[bytes[at] as number];
  if (minimum === undefined) throw damaged(`unknown event type ${bytes[at]}`);
  const length = bytes.readUInt32BE(at + 1);
  if (length < minimum || at + eventHead + length > end) throw damaged("invalid event length");
  return at + eventHead + length;
}

/**
 * Decodes the event at `at`. `end` comes from {@link eventEnd}.
 * @throws AkasaError `store_damaged`
 */
export function readEvent(bytes: Buffer, at: number, end: number): StoredEvent {
  const rest = at + eventHead;
  const type = bytes[at] as EventType;
  switch (type) {
    case EventType.session:
      return {
        kind: "session",
        session: numberAt(bytes, rest),
        expirySeconds: bytes.readUInt32BE(rest + 6),
        clientId: bytes.toString("utf8", rest + 10, end),
      };
    case EventType.presence:
      return readPresence(bytes, rest, end);
    case EventType.subscribed: {
      const options = bytes[rest + 6] as number;
      const identifier = bytes.readUInt32BE(rest + 7);
      return {
        kind: "subscribed",
        session: numberAt(bytes, rest),
        options,
        identifier,
        filter: bytes.toString("utf8", rest + 11, end),
      };
    }
    case EventType.recorded:
      return { kind: "recorded", session: numberAt(bytes, rest), record: readStateRecord(bytes, at, end) };
    case EventType.queued:
      return readQueued(bytes, at, end);
    case EventType.retained:
      return { kind: "retained", message: bytes.subarray(rest, end) };
    case EventType.will: {
      const delaySeconds = bytes.readUInt32BE(rest + 6);
      return { kind: "will", session: numberAt(bytes, rest), delaySeconds, message: bytes.subarray(rest + 10, end) };
    }
    case EventType.taken:
      return { kind: "taken", session: numberAt(bytes, rest), packetId: bytes.readUInt16BE(rest + 6) };
    case EventType.mark:
    case EventType.forwarded:
      return readForwarded(bytes, at, end);
    case EventType.delayed:
    case EventType.lastWill:
      return readDelayed(bytes, at, end);
    case EventType.position:
      return readPosition(bytes, rest);
    default:
      throw damaged(`unexpected event type ${type} in a store entry`);
  }
}

/** Returns the offset after a forwarded event's shard indexes. Throws {@link damaged} if the event is truncated. */
export function forwardedContent(bytes: Buffer, at: number, end: number): number {
  const contentAt = at + forwardedLayout.shardIndexes + (bytes[at + forwardedLayout.receivers] as number) * 2;
  if (contentAt > end) throw damaged("truncated forwarded message");
  return contentAt;
}

function readForwarded(bytes: Buffer, at: number, end: number): StoredEvent {
  const contentAt = forwardedContent(bytes, at, end);
  const messageAt = contentAt + 3 + (contentAt + 3 > end ? 0 : bytes.readUInt16BE(contentAt + 1));
  if (messageAt > end) throw damaged("truncated forwarded message");
  const shardIndexes: number[] = [];
  for (let next = at + forwardedLayout.shardIndexes; next < contentAt; next += 2)
    shardIndexes.push(bytes.readUInt16BE(next));
  const from = bytes.readUInt16BE(at + forwardedLayout.from);
  const header = bytes.subarray(contentAt + 3, messageAt);
  const message = bytes.subarray(messageAt, end);
  const kind = bytes[at] === EventType.mark ? "mark" : "forwarded";
  return { kind, from, shardIndexes, what: bytes[contentAt] as number, header, message };
}

function readPresence(bytes: Buffer, rest: number, end: number): StoredEvent {
  const index = end >= rest + 22 ? bytes.readUInt16BE(rest + 20) : null;
  const presence = {
    kind: "presence",
    session: numberAt(bytes, rest),
    offlineSince: numberAt(bytes, rest + 6),
    sentTo: numberAt(bytes, rest + 12),
    quota: bytes.readUInt16BE(rest + 18),
    shardIndex: index,
  } as const;
  if (end <= rest + 22) return presence;
  const lastConnection = bytes.toString("utf8", rest + 22, end);
  return { ...presence, shardIndex: index === noShardIndex ? null : index, lastConnection };
}

function readPosition(bytes: Buffer, rest: number): StoredEvent {
  return {
    kind: "position",
    log: bytes.readBigUInt64BE(rest),
    position: numberAt(bytes, rest + 8),
    lastSession: numberAt(bytes, rest + 14),
    lastBody: numberAt(bytes, rest + 20),
    lastForwarded: numberAt(bytes, rest + 26),
  };
}

function readDelayed(bytes: Buffer, at: number, end: number): StoredEvent {
  return {
    kind: bytes[at] === EventType.delayed ? "delayed" : "lastWill",
    shardIndex: bytes.readUInt16BE(at + eventHead),
    number: numberAt(bytes, at + eventHead + 2),
    due: numberAt(bytes, at + eventHead + 2 + numberBytes),
    message: bytes.subarray(at + delayedMessageAt, end),
  };
}

function readQueued(bytes: Buffer, at: number, end: number): StoredEvent {
  const bits = bytes[at + queuedLayout.bits] as number;
  const count = bytes.readUInt16BE(at + queuedLayout.identifierCount);
  const sharedAt = at + queuedLayout.identifiers + count * 4;
  const qos = bits & QueuedBit.qos;
  if (sharedAt > end || qos === 3) throw damaged("truncated queue entry");
  const identifiers: number[] = [];
  for (let next = at + queuedLayout.identifiers; next < sharedAt; next += 4) identifiers.push(bytes.readUInt32BE(next));
  return {
    kind: "queued",
    session: numberAt(bytes, at + queuedLayout.session),
    sequence: numberAt(bytes, at + queuedLayout.sequence),
    body: numberAt(bytes, at + queuedLayout.body),
    qos: qos as Qos,
    retain: (bits & QueuedBit.retain) !== 0,
    retainAsPublished: (bits & QueuedBit.asPublished) !== 0,
    storedBytes: bytes.readUInt32BE(at + queuedLayout.storedBytes),
    identifiers: count === 0 ? null : identifiers,
    shared: (bits & QueuedBit.shared) === 0 ? "" : bytes.toString("utf8", sharedAt, end),
  };
}

/** Identifies a will whose change of a retained message is subject to `WillFences`. */
export interface WillCondition {
  readonly slot: number;
  readonly clientId: string;
  /** Claim clock timestamp of the will's connection; 0 if it is unknown. */
  readonly claimedAt: number;
  readonly topic: string;
}

/** Returns null unless a `previewed` event with a will condition is at `at`. */
export function readWillCondition(bytes: Buffer, at: number): WillCondition | null {
  if (bytes[at] !== EventType.previewed || bytes.readUInt32BE(at + 1) <= 8) return null;
  const start = at + eventHead + 8;
  const topicStart = start + 14 + bytes.readUInt32BE(start + 10);
  return {
    slot: bytes.readUInt16BE(start),
    claimedAt: bytes.readDoubleBE(start + 2),
    clientId: bytes.toString("utf8", start + 14, topicStart),
    topic: bytes.toString("utf8", topicStart, eventEnd(bytes, at, bytes.length)),
  };
}
