import type { StoredMessage } from "../stored-message.ts";
import { numberAt } from "./big-endian.ts";
import { damaged } from "./damaged.ts";
import { bodyLayout, eventHead, EventType, numberBytes } from "./event-type.ts";
import { type MessageReadOptions, readMessage } from "./message-bytes.ts";
import { eventEnd, readEvent, type StoredEvent } from "./stored-event.ts";

type Queued = Extract<StoredEvent, { kind: "queued" }>;

/**
 * Reads a queue entry preceded by its body. An entry without a body, or from {@link lostEntry}, is a lost message.
 * @throws AkasaError `store_damaged`
 */
export function readEntry(
  value: Buffer,
  reading: MessageReadOptions,
  at = 0,
  end: number = value.length,
): StoredMessage {
  const firstEnd = eventEnd(value, at, end);
  if (value[at] === EventType.acknowledged || value[at] === EventType.finished) {
    const sequence = numberAt(value, at + eventHead + numberBytes);
    const isLost = value[at] === EventType.finished;
    const message = { sequence, publication: null, isLost, qos: 2, retain: false, retainAsPublished: false } as const;
    return { ...message, identifiers: null, shared: "", storedBytes: 0, body: 0 };
  }
  if (value[at] === EventType.queued) {
    const queued = readEvent(value, at, firstEnd);
    if (queued.kind === "queued") return messageOf(queued, null);
  }
  if (value[at] !== EventType.body || firstEnd >= end) throw damaged("invalid queue entry");
  const second = readEvent(value, firstEnd, eventEnd(value, firstEnd, end));
  if (second.kind !== "queued") throw damaged("invalid queue entry");
  return messageOf(second, readMessage(value, at + bodyLayout.message, firstEnd, reading));
}

function messageOf(queued: Queued, publication: StoredMessage["publication"]): StoredMessage {
  const { sequence, qos, retain, retainAsPublished, identifiers, shared, storedBytes, body } = queued;
  const isLost = publication === null;
  return { sequence, publication, isLost, qos, retain, retainAsPublished, identifiers, shared, storedBytes, body };
}

/** Returns a placeholder, a `finished` event, for an entry whose value is unreadable. */
export function lostEntry(key: Buffer): Buffer {
  const value = Buffer.alloc(eventHead + numberBytes * 3);
  value[0] = EventType.finished;
  value.writeUInt32BE(numberBytes * 3, 1);
  // Copy the session and sequence. The body number is unknown.
  key.copy(value, eventHead, 1, 1 + numberBytes * 2);
  return value;
}

/** Reads a value that must contain exactly one event. */
export function readSingleEvent(value: Buffer): StoredEvent {
  const end = eventEnd(value, 0, value.length);
  if (end !== value.length) throw damaged("trailing bytes after an event");
  return readEvent(value, 0, end);
}
