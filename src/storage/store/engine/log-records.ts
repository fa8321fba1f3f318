// A log file is a sequence of records. A record is one batch:
//
//     checksum of the header (4), length of the batch (4), synced size (6), checksum of the batch (4), batch
//
// The synced size is the part of the file that was durable when the record was written. It tells a torn write from
// corruption: an invalid record is corrupt if a later record says that it had been synced. The header's checksum
// includes the record's file and offset, so a record is not valid anywhere else, not even inside a payload.
//
// The last file may end with zeros, which later records overwrite.
//
// No record can reveal that the end of the log is missing. A separate file holds a high-water mark for that:
//
//     checksum (4), file (6), synced size (6)
import { crc32 } from "node:zlib";
import { damagedStore } from "../events/damaged-store.ts";
import type { LogFiles } from "./disk.ts";

/** Bytes of a record before its batch. */
export const recordHead = 18;

const layout = { length: 4, synced: 8, checksum: 14 } as const;
const markLayout = { file: 4, offset: 10, end: 16 } as const;

/** Where a record is. */
export interface RecordPosition {
  readonly file: number;
  readonly offset: number;
}

/** The end of the log is incomplete. If only a crash has caused that, nothing in it was acknowledged. */
export interface InterruptedWrite {
  readonly file: string;
  /** Size of the ignored part. */
  readonly bytes: number;
  /** Present if the file was damaged or truncated: at least this much of the ignored or missing part was durable. */
  readonly lostBytes?: number;
}

/** Sectors in the last file that the disk has not written, or only in part, although it had confirmed them. */
export interface LogHole extends RecordPosition {
  /** The size of the records from the hole on. */
  readonly lostBytes: number;
  /** The size of the log, including these records. */
  readonly logBytes: number;
}

/** What reading a log has found. */
export interface LogContents {
  /** The size of the valid part of each file, by number in ascending order. */
  readonly sizes: ReadonlyMap<number, number>;
  readonly interrupted: InterruptedWrite | null;
  /** True if only preallocated zeros follow the last record. */
  readonly endsWithZeros: boolean;
  /** The last records, of which neither a record nor the mark says that they were synced; null if the log is empty. */
  readonly tail: (RecordPosition & { readonly bytes: Buffer }) | null;
}

/** Returns the header of a record. */
export function recordHeader(batch: Buffer, position: RecordPosition, syncedSize: number): Buffer {
  const header = Buffer.allocUnsafe(recordHead);
  header.writeUInt32BE(batch.length, layout.length);
  header.writeUIntBE(syncedSize, layout.synced, 6);
  header.writeUInt32BE(crc32(batch), layout.checksum);
  header.writeUInt32BE(headerChecksum(header, 0, position), 0);
  return header;
}

/** Encodes the position up to which the log is durable. */
export function highWaterMark({ file, offset }: RecordPosition): Buffer {
  const mark = Buffer.alloc(markLayout.end);
  mark.writeUIntBE(file, markLayout.file, 6);
  mark.writeUIntBE(offset, markLayout.offset, 6);
  mark.writeUInt32BE(crc32(mark.subarray(markLayout.file)), 0);
  return mark;
}

/** The mark is only a lower bound, so an invalid mark counts as the start of the log. */
export function positionIn(mark: Buffer): RecordPosition {
  const isValid =
    mark.length >= markLayout.end && mark.readUInt32BE(0) === crc32(mark.subarray(markLayout.file, markLayout.end));
  if (!isValid) return { file: 0, offset: 0 };
  return { file: mark.readUIntBE(markLayout.file, 6), offset: mark.readUIntBE(markLayout.offset, 6) };
}

/** Returns true if the records from a position on may include the last purge. */
export async function mayHoldPurge(files: LogFiles, { file, offset }: RecordPosition): Promise<boolean> {
  const purge = positionIn(await files.readMark("PURGED"));
  return purge.file > file || (purge.file === file && purge.offset > offset);
}

/**
 * Passes the batches of all files from `firstLog` on to `apply`, in order. Changes nothing.
 * @param acceptHole resolves if the log may end at a hole
 * @throws AkasaError `store_damaged` if a file is missing, or a synced record is invalid
 */
export async function readLog(
  files: LogFiles,
  firstLog: number,
  apply: (batch: Buffer, file: number) => void,
  acceptHole?: (hole: LogHole) => Promise<void>,
): Promise<LogContents> {
  // Read first, because a running broker may advance the mark.
  const mark = positionIn(await files.readMark());
  const last = Math.max(firstLog, (await files.list()).at(-1) ?? 0);
  const sizes = new Map<number, number>();
  let interrupted: InterruptedWrite | null = null;
  let endsWithZeros = false;
  let tail: LogContents["tail"] = null;
  for (let file = firstLog; file <= last; file++) {
    const path = files.pathOf(file);
    const bytes = await readFile(files, file);
    // A file is synced before the next file gets a record.
    if (interrupted !== null && bytes.length > 0) throw damagedStore(interrupted.file, "its end is corrupt");
    let offset = 0;
    const size = readRecords(bytes, { file, offset: 0 }, (batch, syncedSize) => {
      offset = syncedSize;
      apply(batch, file);
    });
    if (mark.file === file && mark.offset <= size) offset = Math.max(offset, mark.offset);
    if (size > 0) tail = { file, offset, bytes: bytes.subarray(offset, size) };
    sizes.set(file, size);
    if (size === bytes.length) continue;
    endsWithZeros = file === last && isZeroFrom(bytes, size);
    if (endsWithZeros) continue;
    const end = { file, offset: size };
    interrupted = { file: path, bytes: bytes.length - size };
    // A running broker may have overwritten the zeros during the read, and has then completed the record by now.
    if (!wasSynced(bytes, end) || readRecords(await readFile(files, file), end, () => {}) > size) continue;
    if (acceptHole === undefined || file < last) throw damagedStore(path, `the record at byte ${size} is corrupt`);
    const lostBytes = bytes.findLastIndex((byte) => byte !== 0) + 1 - size;
    await acceptHole({ ...end, lostBytes, logBytes: [...sizes.values()].reduce((sum, each) => sum + each, lostBytes) });
    interrupted = { ...interrupted, lostBytes };
  }
  const lostBytes = mark.file < firstLog ? 0 : mark.offset - (sizes.get(mark.file) ?? 0);
  if (lostBytes > (interrupted?.lostBytes ?? 0))
    interrupted = { file: files.pathOf(mark.file), bytes: interrupted?.bytes ?? 0, lostBytes };
  return { sizes, interrupted, endsWithZeros, tail };
}

function readFile(files: LogFiles, file: number): Promise<Buffer> {
  return files.read(file).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "EIO") throw damagedStore(files.pathOf(file), "the disk cannot read a part of it", error);
    throw error.code === "ENOENT" ? damagedStore(files.pathOf(file), "it is missing", error) : error;
  });
}

/** Returns true if a file has only zeros from an offset on. */
export function isZeroFrom(bytes: Buffer, offset: number): boolean {
  return bytes.subarray(offset).every((byte) => byte === 0);
}

/** Passes the batches of consecutive valid records to `apply`. Returns the offset after the last of these records. */
export function readRecords(
  bytes: Buffer,
  from: RecordPosition,
  apply: (batch: Buffer, syncedSize: number) => void,
): number {
  let { offset } = from;
  while (isHeader(bytes, from.file, offset)) {
    const end = offset + recordHead + bytes.readUInt32BE(offset + layout.length);
    const batch = bytes.subarray(offset + recordHead, end);
    if (end > bytes.length || crc32(batch) !== bytes.readUInt32BE(offset + layout.checksum)) break;
    apply(batch, bytes.readUIntBE(offset + layout.synced, 6));
    offset = end;
  }
  return offset;
}

/** Returns the offset of the first valid header after a position, or -1. */
export function nextHeader(bytes: Buffer, { file, offset }: RecordPosition): number {
  for (let at = offset + 1; at + recordHead <= bytes.length; at++) if (isHeader(bytes, file, at)) return at;
  return -1;
}

function wasSynced(bytes: Buffer, { file, offset }: RecordPosition): boolean {
  for (let at = nextHeader(bytes, { file, offset }); at >= 0; at = nextHeader(bytes, { file, offset: at })) {
    if (bytes.readUIntBE(at + layout.synced, 6) > offset) return true;
  }
  return false;
}

function isHeader(bytes: Buffer, file: number, offset: number): boolean {
  if (offset + recordHead > bytes.length) return false;
  // These tests reject nearly every offset of a search without a checksum.
  if (bytes.readUIntBE(offset + layout.synced, 6) > offset || bytes.readUInt32BE(offset + layout.length) === 0) {
    return false;
  }
  return bytes.readUInt32BE(offset) === headerChecksum(bytes, offset, { file, offset });
}

function headerChecksum(bytes: Buffer, at: number, { file, offset }: RecordPosition): number {
  return crc32(bytes.subarray(at + layout.length, at + recordHead), (Math.imul(file, 0x9e37_79b1) ^ offset) >>> 0);
}
