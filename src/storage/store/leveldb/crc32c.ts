import { crcTables } from "../events/crc-table.ts";

/** Castagnoli's polynomial, bits reversed. */
const polynomial = 0x82f6_3b78;

/** Eight tables of 256 entries, for slicing-by-8. */
const tables = crcTables(polynomial);

/** Entry `byte` of a table. */
function entry(table: number, byte: number): number {
  return tables[table * 256 + (byte & 255)] as number;
}

/** CRC-32C, the checksum in LevelDB's files, of the bytes from `start` to `end`. */
export function crc32c(view: DataView, start: number, end: number): number {
  let sum = -1;
  let at = start;
  for (; at + 8 <= end; at += 8) {
    const low = sum ^ view.getInt32(at, true);
    const high = view.getInt32(at + 4, true);
    sum =
      entry(7, low) ^
      entry(6, low >>> 8) ^
      entry(5, low >>> 16) ^
      entry(4, low >>> 24) ^
      entry(3, high) ^
      entry(2, high >>> 8) ^
      entry(1, high >>> 16) ^
      entry(0, high >>> 24);
  }
  for (; at < end; at++) sum = (sum >>> 8) ^ entry(0, sum ^ view.getUint8(at));
  return ~sum >>> 0;
}

/** LevelDB's masked checksum. The rotation keeps it effective over data that contains checksums. */
export function maskedCrc32c(view: DataView, start: number, end: number): number {
  const sum = crc32c(view, start, end);
  return (((sum >>> 15) | (sum << 17)) + 0xa282_ead8) >>> 0;
}
