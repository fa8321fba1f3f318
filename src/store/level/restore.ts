// Scans the whole store at startup or for a restarted shard, and finds data left over from a crash.
import type { BodyCounts } from "../events/body-counts.ts";
import { damaged } from "../events/damaged.ts";
import { eventHead, EventType, numberBytes, oldKeepsAllKind } from "../events/event-type.ts";
import { wholeEvent } from "../events/queue-entry.ts";
import { KeySpace, numberKey, spaceStart } from "../events/store-keys.ts";
import { readEvent } from "../events/stored-event.ts";
import { sequenceGap, type SessionMark, type StoredQueue } from "../stored-message.ts";
import type { ForwardedEntry } from "./read-forwarded.ts";
import type { Database } from "./open-database.ts";
import { isOfQueue, openOfSession, openUnchecked, openValue } from "./sealed-value.ts";
import { QueueSummary } from "./queue-summary.ts";
import { DatabasePages } from "./database-pages.ts";

/** Receives a store's contents in the order of these methods. A session precedes its data. */
export interface EntryVisitor {
  /** Receives a session or one of its events, from `start` to `end`. The bytes are not modified afterwards. */
  ofSession(session: number, bytes: Buffer, start: number, end: number): void;
  queue(queue: StoredQueue): void;
  retained(value: Buffer): void;
  mark(mark: SessionMark): void;
  /** Receives a forwarded message that its shard has not processed. */
  forwarded(entry: ForwardedEntry): void;
  /** Receives a delayed message or a will that belongs to the given shard. */
  delayed(shardIndex: number, value: Buffer): void;
}

/** A visitor that ignores all entries. */
export const noEntries: EntryVisitor = {
  ofSession: () => {},
  queue: () => {},
  retained: () => {},
  mark: () => {},
  forwarded: () => {},
  delayed: () => {},
};

/** The largest numbers allocated. */
export interface LastNumbers {
  readonly lastSession: number;
  readonly lastBody: number;
  /** Number of the last undelivered forwarded message; in a replica, of the last forwarded message ever. */
  readonly lastForwarded: number;
}

/** The result of a full scan. */
export interface Restored extends LastNumbers {
  /** Number of queue entries and bodies. */
  readonly entries: number;
  /** The applied position in the replicated log; null if the store is not a replica. */
  readonly position: LogPosition | null;
  /** Numbers of ended sessions whose data has not been deleted. */
  readonly orphans: ReadonlySet<number>;
  /** Unreferenced bodies, left by a crash between deleting a queue and deleting its bodies. */
  readonly unheld: readonly number[];
  /** Number of referenced bodies that are missing. These messages are lost. */
  readonly missingBodies: number;
}

/** A position in a replicated log. */
export interface LogPosition {
  /** Identifies the log. */
  readonly log: bigint;
  readonly position: number;
}

const entriesPerPage = 1000;

/** Called after each page with its number of entries. The scan waits for the result, apart from one prefetched page. */
export type PageRead = (entries: number) => Promise<void> | void;

/**
 * Passes all entries except streams and work queues to the visitor in key order, and rebuilds the body reference
 * counts. Read-only. Session queues are reported as totals,
 * so a million messages do not need a million objects.
 * @throws AkasaError `store_damaged`
 */
export async function scan(
  database: Database,
  visitor: EntryVisitor,
  counts: BodyCounts,
  onPage: PageRead,
): Promise<Restored> {
  const reading = new StoreScan(visitor, counts);
  const snapshot = database.snapshot();
  const options = { ...pageOptions, snapshot };
  const [bodies, others, end] = [KeySpace.body, KeySpace.body + 1, KeySpace.destination];
  try {
    const readValue = (value: Buffer): void => reading.ofSession(value, 0, value.length);
    await readPages(new DatabasePages(valuesOf(database, bodies, { snapshot }), readValue), onPage);
    const keys = database.keys({ ...options, ...withoutValues, gte: spaceStart(bodies), lt: spaceStart(others) });
    await readPages(new DatabasePages<Buffer>(keys, (key) => reading.body(key)), onPage);
    const entries = database.iterator({ ...options, gte: spaceStart(others), lt: spaceStart(end) });
    await readPages(new DatabasePages<[Buffer, Buffer]>(entries, ([key, value]) => reading.entry(key, value)), onPage);
  } finally {
    await snapshot.close();
  }
  reading.finish();
  return reading;
}

const pageOptions = { fillCache: false, highWaterMarkBytes: 1 << 18 } as const;

/** Fetching a key or value costs more than parsing it, even if it is omitted. An empty string is the cheapest form. */
const withoutValues = { valueEncoding: "utf8" } as const;

/** Iterates over the values of all key spaces before `end`. These values contain their keys' data. */
function valuesOf(
  database: Database,
  end: KeySpace,
  options: { readonly snapshot?: ReturnType<Database["snapshot"]>; readonly gte?: string } = {},
) {
  return database.values<string, Buffer>({
    ...pageOptions,
    ...options,
    lt: String.fromCharCode(end),
    keyEncoding: "utf8",
  });
}

async function readPages<Item>(pages: DatabasePages<Item>, onPage: PageRead): Promise<void> {
  try {
    for (;;) {
      const count = await pages.read(entriesPerPage);
      if (count === 0) return;
      await onPage(count);
    }
  } finally {
    await pages.close();
  }
}

/** Returns true if a session handoff between shards was in progress. */
export function hasMarks(database: Database): Promise<boolean> {
  return hasAny(database, KeySpace.mark);
}

/** Returns true if a forwarded message is undelivered, or two shards may have recorded it for the same session. */
export async function hasForwarded(database: Database): Promise<boolean> {
  if (await hasAny(database, KeySpace.forwarded)) return true;
  const range = { gte: spaceStart(KeySpace.mark), lt: spaceStart(KeySpace.mark + 1) };
  for await (const [key, stored] of database.iterator(range)) {
    const { arrivesBehind, oldKeepsAll } = markOf(key, openValue(key, stored));
    if (arrivesBehind > 0 && oldKeepsAll) return true;
  }
  return false;
}

function markOf(key: Buffer, value: Buffer): SessionMark {
  // A format 1 marker has no kind byte.
  const kindAt = numberBytes * 2 + 4;
  const hasValidLength = value.length === kindAt || value.length === kindAt + 1;
  if (key.length !== 17 || !hasValidLength) throw damaged("invalid handoff marker");
  return {
    session: key.readUIntBE(1, numberBytes),
    moment: key.readDoubleBE(1 + numberBytes),
    from: key.readUInt16BE(key.length - 2),
    number: value.readUIntBE(0, numberBytes),
    oldShardIndex: value.readUInt16BE(numberBytes),
    newShardIndex: value.readUInt16BE(numberBytes + 2),
    arrivesBehind: value.readUIntBE(numberBytes + 4, numberBytes),
    oldKeepsAll: value[kindAt] === oldKeepsAllKind,
  };
}

async function hasAny(database: Database, space: KeySpace): Promise<boolean> {
  const range = { gte: spaceStart(space), lt: spaceStart(space + 1), limit: 1 };
  return (await database.keys(range).all()).length > 0;
}

/** Reports the index of each session's shard, or null if there was only one shard. */
export async function readShardIndexes(
  database: Database,
  report: (session: number, shardIndex: number | null) => void,
): Promise<void> {
  const read = (stored: Buffer): void => {
    const event = readEvent(stored, 0, openOfSession(stored, 0, stored.length));
    if (event.kind === "presence") report(event.session, event.shardIndex);
  };
  const gte = String.fromCharCode(KeySpace.presence);
  await readPages(new DatabasePages(valuesOf(database, KeySpace.subscription, { gte }), read), () => {});
}

/** Decodes the position entry. */
export function positionOf(key: Buffer, stored: Buffer): LogPosition {
  const event = wholeEvent(openValue(key, stored));
  if (event.kind !== "position") throw damaged(`unexpected ${event.kind} event in the position entry`);
  return { log: event.log, position: event.position };
}

/** Deletes unreferenced bodies. */
export async function deleteBodies(database: Database, bodies: readonly number[]): Promise<void> {
  const batch = database.batch();
  for (const body of bodies) batch.del(numberKey(KeySpace.body, body));
  await batch.write();
}

type Mutable<T> = { -readonly [Field in keyof T]: T[Field] };

class StoreScan implements Restored {
  lastSession = 0;
  lastBody = 0;
  lastForwarded = 0;
  position: LogPosition | null = null;
  entries = 0;
  missingBodies = 0;
  readonly orphans: Set<number> = new Set();
  readonly unheld: number[] = [];
  readonly #visitor: EntryVisitor;
  readonly #counts: BodyCounts;
  readonly #known = new Set<number>();
  readonly #summary = new QueueSummary();
  #queue: Mutable<StoredQueue> | null = null;
  #heldBodies = 0;

  constructor(visitor: EntryVisitor, counts: BodyCounts) {
    this.#visitor = visitor;
    this.#counts = counts;
  }

  /** Processes session data from `start` to `end`. All sessions come first and queues come last. */
  ofSession(bytes: Buffer, start: number, end: number): void {
    if (start === end) throw damaged("an entry is empty");
    if (isOfQueue(bytes[start] as number)) {
      // Message checksums are verified on delivery, so one corrupt message does not affect the others.
      this.#queued(bytes, start, openUnchecked(bytes, start, end));
      return;
    }
    const valueEnd = openOfSession(bytes, start, end);
    // Every such event starts with the session number. The shard that restores the session decodes the rest.
    const session = bytes.readUIntBE(start + eventHead, numberBytes);
    if (bytes[start] === EventType.session) this.#known.add(session);
    this.lastSession = Math.max(this.lastSession, session);
    if (this.#known.has(session)) this.#visitor.ofSession(session, bytes, start, valueEnd);
    else this.orphans.add(session);
  }

  entry(key: Buffer, stored: Buffer): void {
    const space = key[0] as KeySpace;
    const value = openValue(key, stored);
    if (space === KeySpace.mark) return this.#visitor.mark(markOf(key, value));
    if (space === KeySpace.time) return undefined;
    const event = wholeEvent(value);
    if (event.kind === "forwarded" || event.kind === "mark") return this.#forwarded(key, value);
    if (event.kind === "delayed" || event.kind === "lastWill") return this.#visitor.delayed(event.shardIndex, value);
    if (event.kind === "position") {
      // All replicas must allocate the same numbers, so a restarted replica cannot derive them from remaining data.
      this.lastForwarded = event.lastForwarded;
      this.lastSession = Math.max(this.lastSession, event.lastSession);
      this.lastBody = Math.max(this.lastBody, event.lastBody);
      this.position = { log: event.log, position: event.position };
      return undefined;
    }
    if (event.kind !== "retained") throw damaged(`unexpected ${event.kind} event in a store entry`);
    return this.#visitor.retained(value);
  }

  finish(): void {
    this.#endQueue();
    this.missingBodies = this.#counts.size - this.#heldBodies;
  }

  #forwarded(key: Buffer, value: Buffer): void {
    const number = key.readUIntBE(3, numberBytes);
    this.lastForwarded = Math.max(this.lastForwarded, number);
    this.#visitor.forwarded({ shardIndex: key.readUInt16BE(1), number, value });
  }

  #queued(bytes: Buffer, start: number, end: number): void {
    this.entries++;
    if (!this.#summary.fill(bytes, start, end)) return;
    const { session, sequence, storedBytes, body, hasSharedBody } = this.#summary;
    if (hasSharedBody && body > 0) this.#counts.add(body, 1);
    if (!this.#known.has(session)) {
      this.orphans.add(session);
      this.lastSession = Math.max(this.lastSession, session);
      return;
    }
    let queue = this.#queue;
    if (queue?.session !== session) {
      this.#endQueue();
      queue = { session, messages: 0, bytes: 0, lastSequence: 0, beforeGap: 0 };
      this.#queue = queue;
    }
    this.lastBody = Math.max(this.lastBody, body);
    queue.messages++;
    queue.bytes += storedBytes;
    if (sequence - queue.lastSequence >= sequenceGap) queue.beforeGap = queue.lastSequence;
    queue.lastSequence = sequence;
  }

  /** Processes the key of a body. */
  body(key: Buffer): void {
    this.#endQueue();
    this.entries++;
    const body = key.readUIntBE(1, numberBytes);
    this.lastBody = Math.max(this.lastBody, body);
    if (this.#counts.has(body)) this.#heldBodies++;
    else this.unheld.push(body);
  }

  #endQueue(): void {
    if (this.#queue !== null) this.#visitor.queue(this.#queue);
    this.#queue = null;
  }
}
