import { numberBytes } from "./event-type.ts";

/**
 * The first byte of a key, which identifies the type of record. Startup reads the spaces in this order, so sessions
 * precede their data.
 *
 *     session | presence | will   session
 *     subscription                session, filter
 *     received                    session, packet identifier
 *     queued                      session, sequence
 *     body                        body
 *     retained                    topic
 *     mark                        session, timestamp (8), index of the sending shard
 *     forwarded                   shard index, number of the forwarded message
 *     delayed                     shard index, number of the delayed message
 *     time                        nothing for the time record, or one of {@link TimeKey}
 *     lastWill                    shard index, number of the will
 *     position                    (single key)
 *
 * Streams and queues follow, which startup does not scan. An identifier has four bytes.
 *
 *     destination                 identifier; 0 holds the catalog's counters
 *     cursor                      session, filter
 *     delivery | queueMessage     identifier, offset
 *     delivery, of a stream       identifier, 0; holds the offset before which blocks were deleted
 *     delivery, of a stream       identifier, 1; holds a copy of the definition
 *     delivery, of a stream       identifier, 1 + number of an erasure rule
 *     piece, of a queue           identifier, 0; holds a copy of the definition
 *     deadLetter                  identifier, offset
 *     piece                       identifier, first offset
 *     blockIndex | block          identifier, offset after the block
 *
 * Startup reads the last space too.
 *
 *     record                      session, kind, value
 */
export const KeySpace = {
  session: 1,
  presence: 2,
  subscription: 3,
  will: 4,
  received: 5,
  queued: 6,
  body: 7,
  retained: 8,
  mark: 9,
  forwarded: 10,
  delayed: 11,
  time: 12,
  lastWill: 13,
  position: 14,
  destination: 15,
  cursor: 16,
  delivery: 17,
  queueMessage: 18,
  deadLetter: 19,
  piece: 20,
  blockIndex: 21,
  block: 22,
  record: 23,
} as const;

/** One of {@link KeySpace}'s values. */
export type KeySpace = (typeof KeySpace)[keyof typeof KeySpace];

/** Keys of the `time` space, whose entries describe one node and differ between replicas. */
export const TimeKey: Readonly<Record<"clockSteps" | "origin" | "gaps" | "bound", Buffer>> = {
  clockSteps: Buffer.of(KeySpace.time, 1),
  origin: Buffer.of(KeySpace.time, 2),
  gaps: Buffer.of(KeySpace.time, 3),
  bound: Buffer.of(KeySpace.time, 4),
};

/** Returns the name of a key space, for messages. */
export function spaceName(space: number): string {
  return Object.entries(KeySpace).find(([, value]) => value === space)?.[0] ?? "unknown";
}

/** Returns the range of the keys from one key space up to and including another. */
export function spaceRange(first: KeySpace, last: KeySpace = first): { readonly gte: Buffer; readonly lt: Buffer } {
  return { gte: spaceStart(first), lt: spaceStart(last + 1) };
}

/** Returns the first key of a key space, which is also the end of the previous space. */
export function spaceStart(space: number): Buffer {
  return Buffer.of(space);
}

/** Returns the key, or key prefix, of a session or body in a key space. */
export function numberKey(space: KeySpace, value: number): Buffer {
  const key = Buffer.alloc(1 + numberBytes);
  key[0] = space;
  key.writeUIntBE(value, 1, numberBytes);
  return key;
}

/** The key of a queued message. */
export function queuedKey(session: number, sequence: number): Buffer {
  const key = Buffer.alloc(1 + numberBytes * 2);
  key[0] = KeySpace.queued;
  key.writeUIntBE(session, 1, numberBytes);
  key.writeUIntBE(sequence, 1 + numberBytes, numberBytes);
  return key;
}

/** The key of a message forwarded to a shard. */
export function forwardedKey(shardIndex: number, number: number): Buffer {
  const key = Buffer.alloc(3 + numberBytes);
  key[0] = KeySpace.forwarded;
  key.writeUInt16BE(shardIndex, 1);
  key.writeUIntBE(number, 3, numberBytes);
  return key;
}

/** The key of a handoff marker, after which one shard sends a session's messages to the session's new shard. */
export function markKey(session: number, timestamp: Buffer, from: number): Buffer {
  const key = Buffer.alloc(1 + numberBytes + timestamp.length + 2);
  key[0] = KeySpace.mark;
  key.writeUIntBE(session, 1, numberBytes);
  timestamp.copy(key, 1 + numberBytes);
  key.writeUInt16BE(from, key.length - 2);
  return key;
}
