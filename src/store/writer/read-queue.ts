import { EventType, queuedLayout } from "../events/event-type.ts";
import { lostEntry } from "../events/queue-entry.ts";
import { KeySpace, numberKey, queuedKey } from "../events/store-keys.ts";
import type { QueueRequest } from "../stored-message.ts";
import { type Database, readEntries } from "../engine/database.ts";
import { openIfIntact } from "../events/value-checksum.ts";

/** Overhead per entry, in bytes. */
const entryOverhead = 32;

/**
 * Reads the next committed entries of a session's queue in order, each preceded by its body. An entry without a body,
 * or from `lostEntry`, represents a missing or corrupt message.
 */
export async function readQueue(database: Database, request: QueueRequest): Promise<Buffer[]> {
  const { messagesMax, bytesMax } = request;
  const range = { gte: queuedKey(request.session, request.after + 1), lt: queuedKey(request.session + 1, 0) };
  const values: Buffer[] = [];
  const apart: { readonly index: number; readonly body: number }[] = [];
  let bytes = 0;
  for (const [key, stored] of await readEntries(database, { ...range, limit: messagesMax, bytesMax })) {
    // An entry with a shared body is small, but its message may be large.
    if (bytes >= bytesMax) break;
    const value = openIfIntact(key, stored) ?? lostEntry(key);
    const body = bodyReference(value);
    bytes += entryOverhead + (body > 0 ? value.readUInt32BE(queuedLayout.storedBytes) : value.length);
    if (body > 0) apart.push({ index: values.length, body });
    values.push(value);
  }
  if (apart.length > 0) await addBodies(database, values, apart);
  return values;
}

/** Prepends the shared bodies, which have their own keys, to their entries. */
async function addBodies(
  database: Database,
  values: Buffer[],
  apart: readonly { readonly index: number; readonly body: number }[],
): Promise<void> {
  const keys = apart.map(({ body }) => numberKey(KeySpace.body, body));
  const bodies = await database.getMany(keys);
  for (const [at, { index }] of apart.entries()) {
    const stored = bodies[at] ?? null;
    const body = stored === null ? null : openIfIntact(keys[at] as Buffer, stored);
    if (body !== null) values[index] = Buffer.concat([body, values[index] as Buffer]);
  }
}

/** Returns the number of a queue entry's shared body, or 0 if it has none. */
export function bodyReference(value: Buffer): number {
  return value[0] === EventType.queued ? value.readUIntBE(17, 6) : 0;
}
