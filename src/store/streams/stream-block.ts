// A block holds consecutive records of one stream. A record is the length of its message (4), its timestamp (6) and the
// message. Each block has an index entry, so that seeks and narrowed reads need not read the block:
//
//     count (4), position (6), size (4), last timestamp (6), Bloom filter of the topics and their prefixes (256)
//
// A record's position is the size of all records that were ever appended before it. The index has its low
// 48 bits.
import type { TopicFilter } from "../../protocol/mod.ts";
import { messageLayout } from "../events/event-type.ts";
import { contentOf, offsetOf, taggedValue } from "./stream-values.ts";

/** Bytes of a record before its message. */
export const recordHead = 10;

/** The number of positions that an index entry can tell apart. */
export const positionRange: number = 2 ** 48;

const bloomAt = 20;
const bloomBytes = 256;
const slash = 0x2f;
const hashSeed = 0x811c9dc5 | 0;

/** Where a record is in its stream. */
export interface RecordPlace {
  readonly offset: number;
  readonly timestamp: number;
  readonly position: number;
}

/** Consecutive records. */
export interface Block {
  /** The offset and the position of the first record. */
  readonly start: number;
  readonly position: number;
  readonly records: Buffer;
}

/** A decoded index entry. */
export interface BlockSummary {
  readonly start: number;
  /** The offset after the last record, which is part of the block's keys. */
  readonly end: number;
  readonly position: number;
  readonly size: number;
  readonly lastTimestamp: number;
  readonly bloom: Buffer;
}

/** Returns the end of the record at `at`. */
export function recordEnd(records: Buffer, at: number): number {
  return at + recordHead + records.readUInt32BE(at);
}

/** Returns the timestamp of the record at `at`. */
export function timestampOf(records: Buffer, at: number): number {
  return records.readUIntBE(at + 4, 6);
}

/** Returns the start of the topic of the record at `at`. */
export function topicStartOf(at: number): number {
  return at + recordHead + messageLayout.topic;
}

/** Returns the end of the topic of the record at `at`. */
export function topicEndOf(records: Buffer, at: number): number {
  return topicStartOf(at) + records.readUInt16BE(at + recordHead + messageLayout.topicLength);
}

/** Returns the first record of a block that passes the test, or null. */
export function findRecord(block: Block, test: (place: RecordPlace) => boolean): RecordPlace | null {
  const { records } = block;
  for (let at = 0, offset = block.start; at < records.length; at = recordEnd(records, at), offset++) {
    const place = { offset, timestamp: timestampOf(records, at), position: block.position + at };
    if (test(place)) return place;
  }
  return null;
}

/** Returns the index entry of a block. */
export function summarize({ position, records }: Block): Buffer {
  const entry = Buffer.alloc(bloomAt + bloomBytes);
  let count = 0;
  let last = 0;
  for (let at = 0; at < records.length; at = recordEnd(records, at), count++) {
    const end = topicEndOf(records, at);
    let hash = hashSeed;
    for (let next = topicStartOf(at); next < end; next++) {
      if (records[next] === slash) setBits(entry, hash);
      hash = mix(hash, records[next] as number);
    }
    setBits(entry, hash);
    last = at;
  }
  entry.writeUInt32BE(count, 0);
  entry.writeUIntBE(position % positionRange, 4, 6);
  entry.writeUInt32BE(records.length, 10);
  entry.writeUIntBE(timestampOf(records, last), 14, 6);
  return taggedValue(entry);
}

/** Decodes an index entry. Returns null if it is corrupt. @param endPosition the position of the stream's end */
export function readSummary(key: Buffer, stored: Buffer, endPosition: number): BlockSummary | null {
  const entry = contentOf(key, stored);
  if (entry === null) return null;
  const end = offsetOf(key);
  const low = entry.readUIntBE(4, 6);
  return {
    start: end - entry.readUInt32BE(0),
    end,
    position: low + Math.max(0, Math.floor((endPosition - low) / positionRange)) * positionRange,
    size: entry.readUInt32BE(10),
    lastTimestamp: entry.readUIntBE(14, 6),
    bloom: entry.subarray(bloomAt),
  };
}

/** Returns a test that is false for a block in which no topic begins with the filter's levels before any wildcard. */
export function blockTest(filter: TopicFilter | null): (summary: BlockSummary) => boolean {
  const levels = filter?.split("/") ?? [];
  const wildcard = levels.findIndex((level) => level === "+" || level === "#");
  if (filter === null || wildcard === 0) return () => true;
  const hash = Buffer.from((wildcard < 0 ? levels : levels.slice(0, wildcard)).join("/")).reduce(mix, hashSeed);
  return ({ bloom }) => hasBit(bloom, firstBit(hash)) && hasBit(bloom, secondBit(hash));
}

function mix(hash: number, byte: number): number {
  return Math.imul(hash ^ byte, 0x0100_0193);
}

function firstBit(hash: number): number {
  return Math.imul(hash, 0x9e37_79b1) >>> 21;
}

function secondBit(hash: number): number {
  return hash & (bloomBytes * 8 - 1);
}

function setBits(entry: Buffer, hash: number): void {
  setBit(entry, firstBit(hash));
  setBit(entry, secondBit(hash));
}

function setBit(entry: Buffer, bit: number): void {
  const at = bloomAt + (bit >> 3);
  entry[at] = (entry[at] as number) | (1 << (bit & 7));
}

function hasBit(bloom: Buffer, bit: number): boolean {
  return ((bloom[bit >> 3] as number) & (1 << (bit & 7))) !== 0;
}
