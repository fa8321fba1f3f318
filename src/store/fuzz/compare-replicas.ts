import { ForwardedContentKind } from "../events/event-type.ts";
import { forwardedContent } from "../events/stored-event.ts";
import { KeySpace } from "../events/store-keys.ts";
import type { DestinationDefinition } from "../streams/destination.ts";
import { offsetsIn, recordsOf, type StreamRecord, topicKeyOf } from "../streams/stream-block.ts";
import { idKey, offsetKey, offsetOf, readJson, trimmedKey } from "../streams/stream-values.ts";
import type { Entries } from "./simulated-disk.ts";

/**
 * Length of a position value up to the end of the log ID. Idle replicas advance their positions independently, and a
 * node may learn the largest allocated numbers before their events.
 */
const logIdEnd = 13;

/** End of the largest allocated numbers in a position value. */
const givenEnd = 31;

/** Size of a value's trailing checksum. */
const sealBytes = 4;

/** Length of a key up to the end of the stream's identifier. */
const streamIdEnd = 5;

/** Returns the differences between the replicas. Streams may differ until each replica has applied retention. */
export function differencesOf(stored: readonly Entries[]): string[] {
  const replicas = stored.map(withoutSuperseded).map(withJoinedPieces);
  const keys = new Set(replicas.flatMap((entries) => [...entries.keys()]));
  return [...keys].flatMap((key) => {
    const values = replicas.map((entries) => commonPart(key, entries.get(key)));
    if (new Set(values).size === 1) return [];
    return [`the replicas differ at ${Buffer.from(key, "latin1").toString("hex")}: ${values.join(" ")}`];
  });
}

/**
 * Replaces the blocks of each compacted or purged stream with its remaining records, because replicas rewrite at other
 * times, and then merge other blocks.
 */
function withoutSuperseded(entries: Entries): Entries {
  const result = new Map(entries);
  for (const text of entries.keys()) {
    if (text.charCodeAt(0) !== KeySpace.destination) continue;
    const id = Buffer.from(text, "latin1").readUInt32BE(1);
    const limit = limitPerTopic(entries, id);
    if (limit === undefined && !hasGaps(entries, id)) continue;
    if (limit !== undefined) result.delete(trimmedKey(id).toString("latin1"));
    for (const records of Map.groupBy(takeRecords(result, id), topicKeyOf).values()) {
      for (const { offset, bytes } of records.slice(-(limit ?? Infinity))) {
        result.set(offsetKey(KeySpace.block, id, offset).toString("latin1"), bytes);
      }
    }
  }
  return result;
}

function hasGaps(entries: Entries, id: number): boolean {
  const offsets = takeRecords(new Map(entries), id).map(({ offset }) => offset);
  return offsets.some((offset, index) => offset !== (offsets[0] as number) + index);
}

function limitPerTopic(entries: Entries, id: number): number | undefined {
  const key = idKey(KeySpace.destination, id);
  const stored = Buffer.from(entries.get(key.toString("latin1")) as Buffer);
  const { definition } = readJson(key, stored) as { readonly definition?: DestinationDefinition };
  return definition?.kind === "stream" ? definition.messagesPerTopicMax : undefined;
}

/** Removes a stream's pieces, blocks and index entries. Returns their records in order. */
function takeRecords(entries: Map<string, Buffer>, id: number): StreamRecord[] {
  const spaces: readonly number[] = [KeySpace.piece, KeySpace.blockIndex, KeySpace.block];
  const found: StreamRecord[] = [];
  for (const [text, value] of entries) {
    const key = Buffer.from(text, "latin1");
    if (!spaces.includes(text.charCodeAt(0)) || key.readUInt32BE(1) !== id) continue;
    entries.delete(text);
    if (key[0] === KeySpace.blockIndex) continue;
    const records = value.subarray(1, -sealBytes);
    const start = offsetOf(key) - (key[0] === KeySpace.block ? offsetsIn(records) : 0);
    found.push(...recordsOf({ start, position: 0, records }));
  }
  return found.toSorted((one, other) => one.offset - other.offset);
}

/** Joins the pieces of each stream's open block, because their boundaries are the replica's own batches. */
function withJoinedPieces(entries: Entries): Entries {
  const joined = new Map(entries);
  for (const key of [...entries.keys()].filter((each) => each.charCodeAt(0) === KeySpace.piece).toSorted()) {
    const stream = key.slice(0, streamIdEnd);
    const records = (entries.get(key) as Buffer).subarray(1, -sealBytes);
    joined.set(stream, Buffer.concat([joined.get(stream) ?? Buffer.alloc(0), records]));
    joined.delete(key);
  }
  return joined;
}

function commonPart(key: string, value: Buffer | undefined): string {
  if (value === undefined) return "nothing";
  const space = key.charCodeAt(0);
  // Each node has a clock of its own.
  if (space === KeySpace.time) return "";
  if (space !== KeySpace.position) return value.toString("hex");
  return value.toString("hex", 0, logIdEnd) + value.toString("hex", givenEnd, value.length - sealBytes);
}

/** How many sessions a replica has. */
export function sessionsIn(entries: Entries): number {
  return [...entries.keys()].filter((key) => key.charCodeAt(0) === KeySpace.session).length;
}

/** Returns the inbox entries of handoffs and redirects. None may remain once all handoffs have ended. */
export function movesIn(entries: Entries): string[] {
  return [...entries].flatMap(([key, value]) => {
    if (key.charCodeAt(0) !== KeySpace.forwarded) return [];
    const kind = value[forwardedContent(value, 0, value.length)] as number;
    return kind >= ForwardedContentKind.redirect ? [`an inbox still has a handoff entry of kind ${kind}`] : [];
  });
}
