// Reads of stored retained messages while the store is in use.
import { eventHead, EventType, MessageBit, messageLayout, numberBytes } from "../events/event-type.ts";
import { KeySpace, spaceRange } from "../events/store-keys.ts";
import { eventEnd } from "../events/stored-event.ts";
import { type Database, entriesOf, getValue } from "../engine/database.ts";
import { keyAfter } from "../engine/entries.ts";
import { openValue } from "../events/value-checksum.ts";
import { topicAt } from "../events/message-bytes.ts";

/** Stored `retained` events in key order. */
export interface RetainedEntries {
  readonly events: readonly Buffer[];
  /** The key after which the next page starts; null if this page is empty, which marks the end. */
  readonly last: Buffer | null;
}

const entriesPerPage = 1000;
const bytesPerPage = 1024 * 1024;

/** Reads the retained messages that follow a key, or the first ones if `after` is null. */
export async function readRetainedPage(database: Database, after: Buffer | null): Promise<RetainedEntries> {
  const range = { ...spaceRange(KeySpace.retained), limit: entriesPerPage, bytesMax: bytesPerPage };
  // One read, so that the page shows one point in time.
  const entries = entriesOf(await database.read(after === null ? range : { ...range, gte: keyAfter(after) }));
  return { events: entries.map(([key, value]) => openValue(key, value)), last: entries.at(-1)?.[0] ?? null };
}

/**
 * Returns the keys that the `expired` events of a batch delete. The result does not depend on how the log is divided
 * into batches, so all replicas agree.
 * @param database the state before the batch
 */
export async function expiredKeys(database: Database, batch: readonly Buffer[]): Promise<Buffer[]> {
  /** By key, as Latin-1: the latest `retained` event in the batch; null after a deletion. */
  const written = new Map<string, Buffer | null>();
  const expired = new Set<string>();
  for (const event of eventsOf(batch)) {
    const key = keyOf(event);
    if (key === null) continue;
    if (event[0] !== EventType.expired) {
      written.set(key, event[0] === EventType.retained ? event : null);
      expired.delete(key);
      continue;
    }
    const current = written.has(key) ? written.get(key) : await readStored(database, Buffer.from(key, "latin1"));
    if (current && hasExpired(current, event.readUIntBE(eventHead, numberBytes))) expired.add(key);
  }
  return Array.from(expired, (key) => Buffer.from(key, "latin1"));
}

function* eventsOf(batch: readonly Buffer[]): Generator<Buffer> {
  for (const bytes of batch) {
    for (let at = 0, end = 0; at < bytes.length; at = end) {
      end = eventEnd(bytes, at, bytes.length);
      yield bytes.subarray(at, end);
    }
  }
}

/** Returns the key of the retained message that an event changes, or null for other events. */
function keyOf(event: Buffer): string | null {
  const space = String.fromCharCode(KeySpace.retained);
  if (event[0] === EventType.cleared) return space + event.toString("latin1", eventHead);
  if (event[0] === EventType.expired) return space + event.toString("latin1", eventHead + numberBytes);
  return event[0] === EventType.retained ? space + topicAt(event, eventHead).toString("latin1") : null;
}

async function readStored(database: Database, key: Buffer): Promise<Buffer | null> {
  try {
    const value = await getValue(database, key);
    return value === null ? null : openValue(key, value);
  } catch {
    // A failed cleanup must not block the commit. The next startup deletes the message or reports the damage.
    return null;
  }
}

function hasExpired(event: Buffer, now: number): boolean {
  if (((event[eventHead + messageLayout.bits] as number) & MessageBit.expires) === 0) return false;
  const arrived = event.readUIntBE(eventHead + messageLayout.arrived, numberBytes);
  return arrived + event.readUInt32BE(eventHead + messageLayout.expiry) * 1000 <= now;
}
