// Restores the queues of sessions from the stored totals, and reads the few queues for which totals are not enough.
import { type DatabaseReader, entriesOf, pagesOf } from "../engine/database.ts";
import { entryEnd, entryHead, keyEnd } from "../engine/entries.ts";
import { TotalKind, TotalsCursor } from "../engine/totals.ts";
import { numberBytes } from "../events/event-type.ts";
import { QueueSummary } from "../events/queue-summary.ts";
import { KeySpace, numberKey, spaceRange } from "../events/store-keys.ts";
import { sequenceGap, type StoredQueue } from "../stored-message.ts";

/** A queue whose messages are being counted. */
export type QueueCount = { -readonly [Field in keyof StoredQueue]: StoredQueue[Field] };

const queuesPerPage = 1000;

/** Returns a queue without messages. */
export function emptyQueue(session: number, expiresAt: number = Infinity): QueueCount {
  return { session, messages: 0, bytes: 0, lastSequence: 0, beforeGap: 0, expiresAt };
}

/** Counts the next message of a queue. */
export function addMessage(queue: QueueCount, sequence: number, storedBytes: number): void {
  queue.messages++;
  queue.bytes += storedBytes;
  if (sequence - queue.lastSequence >= sequenceGap) queue.beforeGap = queue.lastSequence;
  queue.lastSequence = sequence;
}

/** Yields all queues in pages, in the order of their sessions. */
export async function* queuesOf(database: DatabaseReader, totals: Buffer): AsyncGenerator<readonly StoredQueue[]> {
  const inHandoff = new Set<number>();
  for await (const page of pagesOf(database, { ...spaceRange(KeySpace.mark), keysOnly: true })) {
    for (const [key] of entriesOf(page)) inHandoff.add(key.readUIntBE(1, numberBytes));
  }
  // An entry lacks the expiry of its shared body, so the earliest expiry of all shared bodies stands in.
  let bodiesExpireAt = Infinity;
  for (const body = new TotalsCursor(totals); !body.isDone; body.advance()) {
    if (body.kind === TotalKind.body) bodiesExpireAt = Math.min(bodiesExpireAt, body.expiresAt);
  }
  const total = new TotalsCursor(totals);
  const hasQueue = (): boolean => !total.isDone && total.kind === TotalKind.queue;
  while (hasQueue()) {
    const queues: QueueCount[] = [];
    const unknown = new Map<number, QueueCount>();
    for (; hasQueue() && queues.length < queuesPerPage; total.advance()) {
      const { number: session, count: messages, size: bytes, highest: lastSequence } = total;
      const expiresAt = Math.min(total.expiresAt, total.sharesBodies ? bodiesExpireAt : Infinity);
      // A total knows neither the gaps of its queue, nor the predecessor of a last message that was deleted.
      if (total.atHighest === 0 || inHandoff.has(session)) unknown.set(session, emptyQueue(session, expiresAt));
      queues.push(unknown.get(session) ?? { session, messages, bytes, lastSequence, beforeGap: 0, expiresAt });
    }
    await countMessages(database, unknown);
    // Corruption can hide all messages of a queue.
    yield queues.filter(({ messages }) => messages > 0);
  }
}

/** Neighboring queues share their reads. @param queues by session, in ascending order */
async function countMessages(database: DatabaseReader, queues: ReadonlyMap<number, QueueCount>): Promise<void> {
  const summary = new QueueSummary();
  const range = { ...spaceRange(KeySpace.queued), needsAllRows: true };
  let { gte } = range;
  for (const session of queues.keys()) {
    const [start, end] = [numberKey(KeySpace.queued, session), numberKey(KeySpace.queued, session + 1)];
    if (gte.compare(start) < 0) gte = start;
    while (gte.compare(end) < 0) {
      const { bytes, next } = await database.read({ ...range, gte, limit: 1000, bytesMax: 256 * 1024 });
      for (let at = 0; at < bytes.length; at = entryEnd(bytes, at)) {
        const queue = queues.get(bytes.readUIntBE(at + entryHead + 1, numberBytes));
        if (queue === undefined) continue;
        summary.fill(bytes, keyEnd(bytes, at), entryEnd(bytes, at));
        addMessage(queue, bytes.readUIntBE(at + entryHead + 1 + numberBytes, numberBytes), summary.storedBytes);
      }
      gte = next ?? range.lt;
    }
  }
}
