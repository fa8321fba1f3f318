import { memoryFraction } from "../../../foundation/base/mod.ts";
import { entryEnd, EntryList, keyAfter, keyAt, keyEnd, ownCopy, valueAt } from "../engine/entries.ts";
import { BodyCounts } from "../events/body-counts.ts";
import { bodyLayout, EventType, numberBytes, queuedLayout } from "../events/event-type.ts";
import { LastTopic, type MessageReadOptions, readMessage } from "../events/message-bytes.ts";
import { readEntry } from "../events/queue-entry.ts";
import { KeySpace, numberKey, spaceRange } from "../events/store-keys.ts";
import type { Publication } from "../publication.ts";
import type { StoredMessage } from "../stored-message.ts";
import { type DatabaseReader, entriesOf, type KeyRange, pagesOf } from "../engine/database.ts";
import { bodyReference } from "./read-queue.ts";
import { openIfIntact } from "../events/value-checksum.ts";

/** A message's entry in one session's queue. */
export type QueuedEntry = readonly [session: number, message: StoredMessage];

/** A message with its queue entries. A message with very many entries is returned several times. */
export interface QueuedMessage {
  /** Null if the client has the message and only PUBREL is pending. */
  readonly publication: Publication | null;
  readonly places: readonly QueuedEntry[];
}

/** Options of {@link readAllQueues}. */
export interface QueuesRequest {
  /** Returns the given sessions whose queues are to be skipped. */
  readonly unwanted: (sessions: readonly number[]) => Promise<readonly number[]>;
  /** Converts stored timestamps to this process's monotonic clock. */
  readonly monotonicOf: (stored: number) => number;
  /** Called with the number of missing or corrupt messages. */
  readonly onLost: (messages: number) => void;
  /** The entries of shared bodies that are in memory at a time. Default: a million, or less with little memory. */
  readonly entriesMax?: number;
}

/** An estimate of the memory for one entry of a shared body, outside the V8 heap. */
const entryBytes = 128;

/** Limits the heap for one group of bodies. */
const bodiesMax = 100_000;

/** The entries of one result. A large message gets more, so that repeating it adds little to an export. */
const placesMax = 10_000;

/** A group is read in parts of this many entries per body, so that a broadcast to a large fleet needs little memory. */
const entriesPerBodyMax = 100_000;

/** A page of the queues, with the lowest and the highest shared body that it refers to. */
interface QueuePage extends KeyRange {
  readonly firstBody: number;
  readonly lastBody: number;
  readonly unwanted: ReadonlySet<number>;
}

/**
 * Reads the queues of all sessions in bounded memory. The first pass yields the messages that have one entry. Shared
 * bodies follow in groups, and the pages that refer to a group are read again for it. The queues must not change.
 */
export async function* readAllQueues(
  database: DatabaseReader,
  request: QueuesRequest,
): AsyncGenerator<readonly QueuedMessage[]> {
  const scan = new QueueScan(database, request);
  yield* scan.unshared();
  for await (const [first, last] of scan.bodyGroups()) yield* scan.shared(first, last);
  if (scan.entriesWithoutBody > 0) request.onLost(scan.entriesWithoutBody);
}

class QueueScan {
  /** The entries whose shared body has not been found so far. */
  entriesWithoutBody = 0;
  readonly #database: DatabaseReader;
  readonly #request: QueuesRequest;
  readonly #entriesMax: number;
  readonly #messages: MessageReadOptions;
  readonly #counts = new BodyCounts();
  readonly #pages: QueuePage[] = [];
  /** The entries of the current group. Each key is a session, and the offset + 1 of its body's previous entry. */
  readonly #entries = new EntryList();

  constructor(database: DatabaseReader, request: QueuesRequest) {
    this.#database = database;
    this.#request = request;
    this.#entriesMax = request.entriesMax ?? memoryFraction(16, 128 * 1024 * 1024) / entryBytes;
    this.#messages = { monotonicOf: request.monotonicOf, topics: new LastTopic() };
  }

  async *unshared(): AsyncGenerator<readonly QueuedMessage[]> {
    for await (const page of pagesOf(this.#database, {
      ...spaceRange(KeySpace.queued),
      limit: 4000,
      bytesMax: 1 << 20,
    })) {
      const found: QueuedMessage[] = [];
      let [firstBody, lastBody] = [Infinity, 0];
      let lastKey: Buffer | null = null;
      const entries = entriesOf(page);
      const unwanted = new Set(await this.#request.unwanted(entries.map(([key]) => numberIn(key))));
      for (const [key, stored] of entries) {
        if (unwanted.has(numberIn(key))) continue;
        const value = openIfIntact(key, stored);
        const body = value === null ? 0 : bodyReference(value);
        if (value === null) this.#request.onLost(1);
        else if (body === 0) {
          const message = readEntry(value, this.#messages);
          found.push({ publication: message.publication, places: [[numberIn(key), message]] });
        } else {
          this.#counts.add(body, 1);
          this.entriesWithoutBody++;
          firstBody = Math.min(firstBody, body);
          lastBody = Math.max(lastBody, body);
          lastKey = key;
        }
      }
      if (lastKey !== null)
        this.#pages.push({
          gte: ownCopy(keyAt(page.bytes, 0)),
          lt: ownCopy(keyAfter(lastKey)),
          firstBody,
          lastBody,
          unwanted,
        });
      yield found;
    }
  }

  /** Yields ranges of body numbers whose entries fit into memory. */
  async *bodyGroups(): AsyncGenerator<readonly [first: number, last: number]> {
    let [first, last, bodies, entries] = [1, 0, 0, 0];
    for await (const page of pagesOf(this.#database, { ...spaceRange(KeySpace.body), keysOnly: true })) {
      for (const [key] of entriesOf(page)) {
        last = numberIn(key);
        if (bodies++ === 0) first = last;
        entries += this.#counts.referencesTo(last);
        if (entries < this.#entriesMax && bodies < bodiesMax) continue;
        yield [first, last];
        [bodies, entries] = [0, 0];
      }
    }
    if (entries > 0) yield [first, last];
  }

  async *shared(first: number, last: number): AsyncGenerator<readonly QueuedMessage[]> {
    for await (const lastEntries of this.#collect(first, last)) yield* this.#withBodies(first, last, lastEntries);
  }

  async *#withBodies(
    first: number,
    last: number,
    lastEntries: ReadonlyMap<number, number>,
  ): AsyncGenerator<readonly QueuedMessage[]> {
    const { bytes } = this.#entries;
    const range = { gte: numberKey(KeySpace.body, first), lt: keyAfter(numberKey(KeySpace.body, last)) };
    for await (const page of pagesOf(this.#database, range)) {
      for (const [key, stored] of entriesOf(page)) {
        const offsets: number[] = [];
        for (
          let link = lastEntries.get(numberIn(key)) ?? 0;
          link > 0;
          link = keyAt(bytes, link - 1).readUInt32BE(numberBytes)
        ) {
          offsets.push(link - 1);
        }
        const value = offsets.length === 0 ? null : openIfIntact(key, stored);
        if (value?.[0] !== EventType.body) continue;
        this.entriesWithoutBody -= offsets.length;
        const publication = readMessage(value, bodyLayout.message, value.length, this.#messages);
        while (offsets.length > 0) {
          const part = offsets.splice(-Math.max(placesMax, value.length >> 7)).toReversed();
          const places = part.map((at): QueuedEntry => [
            keyAt(bytes, at).readUIntBE(0, numberBytes),
            readEntry(valueAt(bytes, at), this.#messages),
          ]);
          yield [{ publication, places }];
        }
      }
    }
  }

  /** Fills `#entries` with each part of a group, and yields the offset + 1 of each body's last entry. */
  async *#collect(first: number, last: number): AsyncGenerator<ReadonlyMap<number, number>> {
    const lastEntries = new Map<number, number>();
    const link = Buffer.alloc(numberBytes + 4);
    this.#entries.clear(Infinity);
    for (const { gte, lt, firstBody, lastBody, unwanted } of this.#pages) {
      if (lastBody < first || firstBody > last) continue;
      for await (const { bytes } of pagesOf(this.#database, { gte, lt, limit: Infinity })) {
        for (let at = 0; at < bytes.length; at = entryEnd(bytes, at)) {
          // Most entries belong to other groups, and are passed over without an allocation or a checksum.
          const bodyAt = keyEnd(bytes, at) + queuedLayout.body;
          const body = bodyAt + numberBytes > entryEnd(bytes, at) ? 0 : bytes.readUIntBE(bodyAt, numberBytes);
          if (body < first || body > last) continue;
          const key = keyAt(bytes, at);
          const value = unwanted.has(numberIn(key)) ? null : openIfIntact(key, valueAt(bytes, at));
          if (value === null || bodyReference(value) !== body) continue;
          link.writeUIntBE(numberIn(key), 0, numberBytes);
          link.writeUInt32BE(lastEntries.get(body) ?? 0, numberBytes);
          lastEntries.set(body, this.#entries.length + 1);
          this.#entries.put(link, value);
        }
      }
      if (this.#entries.count <= Math.min(this.#entriesMax * 2, lastEntries.size * entriesPerBodyMax)) continue;
      yield lastEntries;
      lastEntries.clear();
      this.#entries.clear(Infinity);
    }
    yield lastEntries;
  }
}

/** Returns the session or the body of a key. */
function numberIn(key: Buffer): number {
  return key.readUIntBE(1, numberBytes);
}
