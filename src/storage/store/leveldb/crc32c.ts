import { crcOfWords, crcTables } from "../events/crc-table.ts";

/** For Castagnoli's polynomial. */
const tables = crcTables(0x82f6_3b78);

/** LevelDB's masked CRC-32C. The rotation keeps it effective over data that contains checksums. */
export function maskedCrc32c(bytes: Buffer, start: number, end: number): number {
  let [sum, at] = [-1, start];
  for (; at + 8 <= end; at += 8) sum = crcOfWords(tables, sum ^ bytes.readInt32LE(at), bytes.readInt32LE(at + 4));
  for (; at < end; at++) sum = (sum >>> 8) ^ (tables[(sum ^ (bytes[at] as number)) & 255] as number);
  return (((~sum >>> 15) | (~sum << 17)) + 0xa282_ead8) >>> 0;
}
