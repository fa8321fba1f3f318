// A message that crosses nodes is replicated once, to an inbox. The record that queues it refers to that entry, and
// each replica copies the body from there. That record also deletes the entry, so the entry exists until then.
import type { DatabaseReader, Entry } from "../engine/database.ts";
import { bodyLayout, eventHead, EventType, numberBytes } from "../events/event-type.ts";
import { KeySpace, numberKey } from "../events/store-keys.ts";
import { eventEnd, forwardedContent } from "../events/stored-event.ts";
import { openIfIntact } from "../events/value-checksum.ts";
import type { BatchTarget } from "./batch-target.ts";

/** A smaller message is cheaper to replicate again than to look up. */
export const inboxBodyBytesMin = 512;

/** Shard index and number. */
const inboxKeyBytes = 2 + numberBytes;
const sizeAt = bodyLayout.message + inboxKeyBytes;

/** Replaces the bodies that `delivered` events name with `inboxBody` events. The result may be the argument. */
export function withInboxBodies(events: Buffer): Buffer {
  const keys = new Map<number, Buffer>();
  for (let at = 0, end = 0; at < events.length; at = end) {
    end = eventEnd(events, at, events.length);
    const bodyAt = at + eventHead + inboxKeyBytes;
    if (events[at] !== EventType.delivered || bodyAt === end) continue;
    keys.set(events.readUIntBE(bodyAt, numberBytes), events.subarray(at + eventHead, bodyAt));
  }
  if (keys.size === 0) return events;
  const parts: Buffer[] = [];
  let copied = 0;
  for (let at = 0, end = 0; at < events.length; at = end) {
    end = eventEnd(events, at, events.length);
    const key = events[at] === EventType.body ? keys.get(bodyOf(events, at)) : undefined;
    if (key === undefined) continue;
    const content = Buffer.concat([key, events.subarray(at + 1, at + eventHead)]);
    parts.push(events.subarray(copied, at), converted(events.subarray(at), EventType.inboxBody, content));
    copied = end;
  }
  return Buffer.concat([...parts, events.subarray(copied)]);
}

/** Returns the size of the bodies that applying these events has to read. */
export function inboxBodyBytes(events: Buffer): number {
  let bytes = 0;
  for (let at = 0; at < events.length; at = eventEnd(events, at, events.length)) {
    if (events[at] === EventType.inboxBody) bytes += events.readUInt32BE(at + sizeAt);
  }
  return bytes;
}

/**
 * Returns the bodies for the `inboxBody` events of a batch. The result does not depend on how the log is divided into
 * batches. A body whose entry is corrupt is left out, so that its readers report a lost message.
 * @param database the state before the batch
 */
export async function readInboxBodies(database: DatabaseReader, target: BatchTarget): Promise<Entry[]> {
  const events = target.inboxBodies.filter((event) => target.bodies.has(bodyOf(event, 0)));
  const keys = events.map((event) =>
    Buffer.concat([Buffer.of(KeySpace.forwarded), event.subarray(bodyLayout.message, sizeAt)]),
  );
  const stored = await database.getMany(keys);
  const recent = new Map(
    stored.includes(null) ? target.forwardedMessages.map((each) => [each.number, each.value]) : [],
  );
  return events.flatMap((event, index): Entry[] => {
    const [key, value] = [keys[index] as Buffer, stored[index] ?? null];
    const entry = value === null ? recent.get(key.readUIntBE(3, numberBytes)) : openIfIntact(key, value);
    if (!entry) return [];
    const contentAt = forwardedContent(entry, 0, entry.length);
    const message = entry.subarray(contentAt + 3 + entry.readUInt16BE(contentAt + 1));
    return [[numberKey(KeySpace.body, bodyOf(event, 0)), converted(event, EventType.body, message)]];
  });
}

function bodyOf(events: Buffer, at: number): number {
  return events.readUIntBE(at + bodyLayout.body, numberBytes);
}

/** Returns an event with the same body number and reference count. */
function converted(event: Buffer, type: EventType, content: Buffer): Buffer {
  const result = Buffer.concat([event.subarray(0, bodyLayout.message), content]);
  result[0] = type;
  result.writeUInt32BE(result.length - eventHead, 1);
  return result;
}
