// A block holds consecutive records of one stream. A record is the length of its message (4), its timestamp (6) and the
// message. Each block has an index entry, so that seeks and narrowed reads need not read the block:
//
//     count (4), position (6), size (4), last timestamp (6), Bloom filter of the topics and their prefixes (256)
//
// A record's position is the size of all records that were ever appended before it. The index has its low
// 48 bits.
//
// A *gap* is a record that stands for erased records, so that offsets and positions never change. In the place of a
// message, it has their count (6) and size (6). The index entry of a block with gaps ends with the sums of both (4, 4).
import { topicBytesMatch, type TopicFilter } from "../../../foundation/protocol/mod.ts";
import { messageLayout } from "../events/event-type.ts";
import { contentOf, offsetOf, taggedValue } from "./stream-values.ts";

/** Bytes of a record before its message. */
export const recordHead = 10;

/** The number of positions that an index entry can tell apart. */
export const positionRange: number = 2 ** 48;

/** The size of a gap. Every record with a message is larger. */
const gapBytes = recordHead + 12;

/** A block that covers this many offsets or bytes takes no more, so that its index entry can count them. */
export const blockSpanMax: number = 2 ** 30;

const bloomAt = 20;
const bloomBytes = 256;
const erasedAt = bloomAt + bloomBytes;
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
  /** The offsets and the bytes that gaps stand for. */
  readonly erased: number;
  readonly erasedBytes: number;
}

/** The part of a stream that a block covers. */
export type BlockSpan = Pick<BlockSummary, "start" | "end" | "position" | "size" | "lastTimestamp">;

/** A record that has a message. */
export interface StreamRecord extends RecordPlace {
  /** The whole record. */
  readonly bytes: Buffer;
}

/** Returns true if the record at `at` is a gap. */
export function isGap(records: Buffer, at: number): boolean {
  return records.readUInt32BE(at) === gapBytes - recordHead;
}

/** Returns the number of offsets that the record at `at` stands for. */
export function countOf(records: Buffer, at: number): number {
  return isGap(records, at) ? records.readUIntBE(at + recordHead, 6) : 1;
}

function sizeOf(records: Buffer, at: number): number {
  return isGap(records, at) ? records.readUIntBE(at + recordHead + 6, 6) : recordEnd(records, at) - at;
}

/** Returns the number of offsets that some records stand for. */
export function offsetsIn(records: Buffer): number {
  let count = 0;
  for (let at = 0; at < records.length; at = recordEnd(records, at)) count += countOf(records, at);
  return count;
}

/** Encodes a gap. */
export function gapRecord(count: number, timestamp: number, size: number = gapBytes): Buffer {
  const gap = Buffer.alloc(gapBytes);
  gap.writeUInt32BE(gapBytes - recordHead, 0);
  gap.writeUIntBE(timestamp, 4, 6);
  gap.writeUIntBE(count, recordHead, 6);
  gap.writeUIntBE(size, recordHead + 6, 6);
  return gap;
}

/** Returns the records of a block that have messages, from an offset to before another offset. */
export function recordsOf(block: Block, from = 0, to: number = Infinity): StreamRecord[] {
  const { records } = block;
  const found: StreamRecord[] = [];
  let { start: offset, position } = block;
  for (let at = 0; at < records.length && offset < to; at = recordEnd(records, at)) {
    if (offset >= from && !isGap(records, at)) {
      found.push({
        offset,
        position,
        timestamp: timestampOf(records, at),
        bytes: records.subarray(at, recordEnd(records, at)),
      });
    }
    offset += countOf(records, at);
    position += sizeOf(records, at);
  }
  return found;
}

/** Returns the topic of a record in Latin-1, as a key for a map. */
export function topicKeyOf({ bytes }: StreamRecord): string {
  return bytes.toString("latin1", topicStartOf(0), topicEndOf(bytes, 0));
}

/** Returns true if a record's topic matches a UTF-8 filter. */
export function recordMatches({ bytes }: StreamRecord, filter: Buffer): boolean {
  return topicBytesMatch(filter, bytes, topicStartOf(0), topicEndOf(bytes, 0));
}

/** Returns a block that has these records, and gaps in the rest of its span. */
export function blockWithGaps(span: BlockSpan, kept: readonly StreamRecord[]): Block {
  const parts: Buffer[] = [];
  let { start: offset, position } = span;
  for (const record of kept) {
    if (record.offset > offset)
      parts.push(gapRecord(record.offset - offset, record.timestamp, record.position - position));
    parts.push(record.bytes);
    [offset, position] = [record.offset + 1, record.position + record.bytes.length];
  }
  if (span.end > offset)
    parts.push(gapRecord(span.end - offset, span.lastTimestamp, span.position + span.size - position));
  return { start: span.start, position: span.position, records: Buffer.concat(parts) };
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

/** Returns the first place in a block that passes the test, or null. The place may be in a gap. */
export function findRecord(block: Block, test: (place: RecordPlace) => boolean): RecordPlace | null {
  const { records } = block;
  let { start: offset, position } = block;
  for (let at = 0; at < records.length; at = recordEnd(records, at)) {
    const count = countOf(records, at);
    const size = sizeOf(records, at);
    const timestamp = timestampOf(records, at);
    let found: RecordPlace | null = null;
    for (let low = 0, high = count; low < high;) {
      const middle = Math.floor((low + high) / 2);
      const place = { offset: offset + middle, timestamp, position: position + Math.floor((size * middle) / count) };
      if (test(place)) [found, high] = [place, middle];
      else low = middle + 1;
    }
    if (found !== null) return found;
    offset += count;
    position += size;
  }
  return null;
}

/** Returns the index entry of a block. */
export function summarize({ position, records }: Block): Buffer {
  const entry = Buffer.alloc(erasedAt + 8);
  let [size, erased, erasedBytes] = [0, 0, 0];
  let count = 0;
  let last = 0;
  for (let at = 0; at < records.length; at = recordEnd(records, at)) {
    last = at;
    count += countOf(records, at);
    size += sizeOf(records, at);
    if (isGap(records, at)) {
      erased += countOf(records, at);
      erasedBytes += sizeOf(records, at);
      continue;
    }
    const end = topicEndOf(records, at);
    let hash = hashSeed;
    for (let next = topicStartOf(at); next < end; next++) {
      if (records[next] === slash) setBits(entry, hash);
      hash = mix(hash, records[next] as number);
    }
    setBits(entry, hash);
  }
  entry.writeUInt32BE(count, 0);
  entry.writeUIntBE(position % positionRange, 4, 6);
  entry.writeUInt32BE(size, 10);
  entry.writeUIntBE(timestampOf(records, last), 14, 6);
  entry.writeUInt32BE(erased, erasedAt);
  entry.writeUInt32BE(erasedBytes, erasedAt + 4);
  return taggedValue(erased === 0 ? entry.subarray(0, erasedAt) : entry);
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
    erased: entry.length > erasedAt ? entry.readUInt32BE(erasedAt) : 0,
    erasedBytes: entry.length > erasedAt ? entry.readUInt32BE(erasedAt + 4) : 0,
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
