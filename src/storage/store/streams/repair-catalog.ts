// Makes the catalog of a repaired store match the messages that were saved.
import type { TopicFilter } from "../../../foundation/protocol/mod.ts";
import {
  type Database,
  type DatabaseReader,
  entriesOf,
  firstKey,
  getValue,
  pagesOf,
  readEntries,
} from "../engine/database.ts";
import { deleteRange } from "../engine/delete-range.ts";
import { EntryList } from "../engine/entries.ts";
import type { StoreLoss } from "../engine/salvage.ts";
import { KeySpace, spaceRange } from "../events/store-keys.ts";
import { sealValue } from "../events/value-checksum.ts";
import type { CatalogHead, CatalogValue, DefinitionCopy } from "./catalog.ts";
import { groupOf } from "./consumer-group.ts";
import { countQueue } from "./count-queue.ts";
import type { DestinationDefinition, StreamCursor } from "./destination.ts";
import { newQueueCounters, type StoredQueueCounters } from "./stored-queue.ts";
import type { RetentionRecord } from "./stream-retention.ts";
import { countOf, isGap, positionRange, readSummary, recordEnd, timestampOf } from "./stream-block.ts";
import type { StreamCounters } from "./stream-tail.ts";
import {
  contentOf,
  dataSpaces,
  definitionCopyKey,
  hasOffset,
  idKey,
  jsonValue,
  offsetKey,
  offsetOf,
  rangeOf,
  readJson,
  trimmedKey,
} from "./stream-values.ts";

/** Counts the messages that each queue has lost since the last repair. Call before {@link repairCatalog}. */
export async function countLostJobs(database: DatabaseReader): Promise<StoreLoss[]> {
  const losses: StoreLoss[] = [];
  const range = { ...spaceRange(KeySpace.destination), gte: idKey(KeySpace.destination, 1) };
  for (const [key, stored] of await readEntries(database, range)) {
    const value = readJson(key, stored) as CatalogValue;
    if ("isDeleted" in value || "tailStart" in value.counters || groupOf(value) !== undefined) continue;
    const { messages, deadLetters, lost = 0 } = value.counters;
    const found = await countQueue(database, value.id, []);
    const count = messages + deadLetters + lost - (found.messages + found.deadLetters - found.corrupt);
    if (count > 0) losses.push({ kind: "jobs", queue: value.definition.name, count });
  }
  return losses;
}

/** Returns true if a stream has ever had an erasure rule. */
export async function hasPurged(database: DatabaseReader): Promise<boolean> {
  return (await readEntries(database, spaceRange(KeySpace.destination))).some(([key, stored]) => {
    const { counters } = readJson(key, stored) as { readonly counters?: Partial<StreamCounters> };
    return (counters?.erasure?.rules ?? 0) > 0;
  });
}

/**
 * Rebuilds lost definitions and a lost head, and recounts all queues. Returns the definitions that had to be made up,
 * because their copy is lost too.
 */
export async function repairCatalog(database: Database): Promise<readonly DestinationDefinition[]> {
  const entries = await readEntries(database, spaceRange(KeySpace.destination));
  const stored = new Map(entries.map(([key, value]) => [key.readUInt32BE(1), readJson(key, value)]));
  const oldHead = stored.get(0) as CatalogHead | undefined;
  stored.delete(0);
  const values = stored as Map<number, CatalogValue>;
  const ids = new Set([...values.keys(), ...(await idsWithData(database))]);
  if (ids.size === 0) return repairCursors(database).then(() => []);
  const versions = [...values.values()].map((value) => ("changedAt" in value ? value.changedAt : 0));
  const version = versions.reduce((last, each) => Math.max(last, each), oldHead?.version ?? 0) + 1;
  const batch = new EntryList();
  const put = (id: number, value: CatalogValue | CatalogHead): void => {
    const key = idKey(KeySpace.destination, id);
    batch.put(key, sealValue(key, jsonValue(value)));
  };
  const madeUp: DestinationDefinition[] = [];
  for (const id of ids) {
    const value = values.get(id);
    if (value !== undefined) {
      if ("isDeleted" in value || "tailStart" in value.counters) continue;
      const counters = await recounted(database, id, value.counters);
      const hasLostReferences = groupOf(value) !== undefined && counters.messages < value.counters.messages;
      put(id, { ...value, counters: hasLostReferences ? await rewound(database, id, counters) : counters });
      continue;
    }
    const copy = await readCopy(database, id);
    const { removedTo, erasure, ...destination } = copy ?? (await madeUpDestination(database, id));
    if (copy === null) madeUp.push(destination.definition);
    const counters =
      destination.definition.kind === "queue"
        ? await (groupOf(destination) === undefined ? recounted : rewound)(database, id, {
            ...newQueueCounters(),
            mayExpire: true,
          })
        : { ...(await streamCounters(database, id, removedTo)), ...(erasure && { erasure }) };
    put(id, { ...destination, changedAt: version, counters });
  }
  // No identifier of stored data may be used again.
  const lastId = [...ids].reduce((last, id) => Math.max(last, id), oldHead?.lastId ?? 0);
  put(0, { ...oldHead, version, definedAt: version, lastId });
  await database.write(batch, "later");
  await repairCursors(database);
  return madeUp;
}

/**
 * Rewinds the cursors that are beyond the end of their stream, and deletes the cursors of lost streams. New messages
 * reuse the lost offsets, so these readers would skip them.
 */
async function repairCursors(database: Database): Promise<void> {
  const batch = new EntryList();
  for (const [key, stored] of await readEntries(database, spaceRange(KeySpace.cursor))) {
    const cursor = readJson(key, stored) as StreamCursor;
    const stream = (await readIntact(database, idKey(KeySpace.destination, cursor.id))) as CatalogValue | null;
    if (stream === null || "isDeleted" in stream) batch.delete(key);
    else if (cursor.offset > stream.counters.next) {
      batch.put(key, sealValue(key, jsonValue({ ...cursor, offset: stream.counters.next })));
    }
  }
  await repairGroups(database, batch);
  await database.write(batch, "later");
}

/** Does for consumer groups what {@link repairCursors} does for cursors. */
async function repairGroups(database: Database, batch: EntryList): Promise<void> {
  const range = { ...spaceRange(KeySpace.destination), gte: idKey(KeySpace.destination, 1) };
  for (const [key, stored] of await readEntries(database, range)) {
    const value = readJson(key, stored) as CatalogValue;
    if ("isDeleted" in value || "tailStart" in value.counters) continue;
    const group = groupOf(value);
    if (group === undefined) continue;
    const stream = (await readIntact(database, idKey(KeySpace.destination, group.stream))) as CatalogValue | null;
    if (stream === null || "isDeleted" in stream) {
      batch.put(key, sealValue(key, jsonValue({ isDeleted: true })));
    } else if (value.counters.next > stream.counters.next) {
      const { next } = stream.counters;
      await deleteRange(database, rangeOf(KeySpace.queueMessage, value.id, next));
      const counters = await recounted(database, value.id, { ...value.counters, next });
      batch.put(key, sealValue(key, jsonValue({ ...value, counters })));
    }
  }
}

async function idsWithData(database: Database): Promise<number[]> {
  const ids: number[] = [];
  for (const space of dataSpaces) {
    const after = (id: number): Promise<Buffer | null> =>
      firstKey(database, { ...spaceRange(space), gte: idKey(space, id + 1) });
    for (let key = await after(0); key !== null; key = await after(key.readUInt32BE(1))) ids.push(key.readUInt32BE(1));
  }
  return ids;
}

/** Returns null if the value is missing or corrupt, or is not JSON. */
async function readIntact(database: Database, key: Buffer): Promise<object | null> {
  const stored = await getValue(database, key);
  const content = stored === null ? null : contentOf(key, stored);
  // The first piece of a stream has the key of a queue's copy, and begins with a length.
  return content?.[0] === "{".charCodeAt(0) ? (JSON.parse(content.toString()) as object) : null;
}

async function readCopy(database: Database, id: number): Promise<DefinitionCopy | null> {
  for (const kind of ["stream", "queue"] as const) {
    const value = await readIntact(database, definitionCopyKey(kind, id));
    if (value !== null && "definition" in value) return value as DefinitionCopy;
  }
  return null;
}

/** The result is inactive, so it can be read and deleted, but takes no messages. */
async function madeUpDestination(database: Database, id: number): Promise<DefinitionCopy> {
  const has = async (space: KeySpace): Promise<boolean> => (await firstKey(database, rangeOf(space, id))) !== null;
  const common = { name: `recovered-${id}`, filter: "#" as TopicFilter, messagesMax: null, bytesMax: null };
  const definition: DestinationDefinition =
    (await has(KeySpace.queueMessage)) || (await has(KeySpace.deadLetter))
      ? { kind: "queue", ...common, attemptsMax: 5, ackTimeoutSeconds: 30, whenFull: "refuse" }
      : { kind: "stream", ...common, ageSecondsMax: null };
  return { id, definition, declaredBy: [] };
}

/** Also deletes the delivery states of lost messages. */
async function recounted(database: Database, id: number, counters: StoredQueueCounters): Promise<StoredQueueCounters> {
  const claims = await readEntries(database, { ...rangeOf(KeySpace.delivery, id), keysOnly: true });
  const claimed = claims.filter(hasOffset).map(([key]) => offsetOf(key));
  const { lostClaims, next, corrupt: _, ...sizes } = await countQueue(database, id, claimed);
  const batch = new EntryList();
  for (const offset of lostClaims) batch.delete(offsetKey(KeySpace.delivery, id, offset));
  await database.write(batch, "later");
  return {
    ...counters,
    ...sizes,
    ...(counters.lost !== undefined && { lost: 0 }),
    next: Math.max(counters.next, next),
  };
}

/** The stream still has the messages of lost references, so a consumer group starts over instead of missing them. */
async function rewound(database: Database, id: number, counters: StoredQueueCounters): Promise<StoredQueueCounters> {
  await deleteRange(database, rangeOf(KeySpace.queueMessage, id));
  return recounted(database, id, { ...counters, next: 0 });
}

/** Derives the counters from the last intact index entry and the pieces of the open block. */
async function streamCounters(
  database: Database,
  id: number,
  removedTo: DefinitionCopy["removedTo"],
): Promise<StreamCounters> {
  const counters: StreamCounters = { next: 0, position: 0, lastTimestamp: 0, tailStart: 0 };
  const noteGaps = (gapsEnd: number): void =>
    void (counters.erasure = { rules: 0, purged: 0, gapsEnd, isCompacted: false });
  for await (const page of pagesOf(database, rangeOf(KeySpace.blockIndex, id))) {
    for (const [key, stored] of entriesOf(page).filter(hasOffset)) {
      counters.tailStart = offsetOf(key);
      const summary = readSummary(key, stored, counters.position + positionRange / 2);
      if (summary === null) continue;
      if (summary.erased > 0) noteGaps(summary.end);
      counters.position = summary.position + summary.size;
      counters.lastTimestamp = summary.lastTimestamp;
    }
  }
  // Without a closed block, positions start again at 0.
  if (removedTo !== undefined)
    counters.removedTo = counters.position > removedTo.position ? removedTo : { ...removedTo, position: 0 };
  const pieces = (await readEntries(database, rangeOf(KeySpace.piece, id, counters.tailStart))).filter(hasOffset);
  const { offset = 0, first = 0 }: RetentionRecord = (await readIntact(database, trimmedKey(id))) ?? {};
  counters.tailStart = pieces[0] === undefined ? Math.max(counters.tailStart, offset, first) : offsetOf(pieces[0][0]);
  counters.next = counters.tailStart;
  for (const [key, stored] of pieces) {
    const records = contentOf(key, stored) ?? Buffer.alloc(0);
    counters.next = offsetOf(key) + (records.length === 0 ? 1 : 0);
    counters.position += records.length;
    for (let at = 0; at < records.length; at = recordEnd(records, at)) {
      counters.next += countOf(records, at);
      if (isGap(records, at)) noteGaps(counters.next);
      counters.lastTimestamp = timestampOf(records, at);
    }
  }
  return counters;
}
