import { damaged } from "../events/damaged.ts";
import { KeySpace } from "../events/store-keys.ts";
import { ByteCursor } from "./byte-cursor.ts";
import { maskedCrc32c } from "./crc32c.ts";
import { unpackSnappy } from "./snappy.ts";

/** The footer contains the index's position and the magic number. */
export const footerBytes = 48;
export const magic = 0xdb47_7524_8b80_fb57n;

/** Trailer of each block: compression type (1) and checksum (4). */
export const trailerBytes = 5;

/** A block's position in its table. The byte at `end` is the compression type: 0 for none, 1 for Snappy. */
export interface Block {
  readonly start: number;
  readonly end: number;
}

/** A block of a table, other than its index. */
export interface TableBlock extends Block {
  /** True if the block has nothing but messages of streams and their index entries. */
  readonly isOfStreams: boolean;
}

/**
 * Verifies the block checksums of a table (LevelDB's `doc/table_format.md`), which LevelDB skips on reads. Akasa's
 * value checksums are not enough, because one flipped bit can hide a whole entry. The messages of streams are exempt:
 * a missing message is detected by its offset, and must not prevent the start.
 * @param firstSpace the first byte of the table's smallest key
 * @throws AkasaError `store_damaged`
 */
export function checkTable(bytes: Buffer, firstSpace: number): void {
  for (const block of blocksOf(bytes, firstSpace)) if (!block.isOfStreams) checkBlock(bytes, block);
}

/** Lists the blocks of a table. @throws AkasaError `store_damaged` if its footer or its index is corrupt */
export function* blocksOf(bytes: Buffer, firstSpace: number): Generator<TableBlock> {
  const footerAt = bytes.length - footerBytes;
  if (footerAt < 0 || bytes.readBigUInt64LE(bytes.length - 8) !== magic) throw damaged("not a table, or truncated");
  const footer = new ByteCursor(bytes, footerAt);
  const metaindex = readHandle(footer);
  const index = readHandle(footer);
  // The blocks are contiguous: data, optional filter, metaindex, index.
  if (index.end + trailerBytes !== footerAt || metaindex.end + trailerBytes !== index.start)
    throw damaged("invalid table footer");
  checkBlock(bytes, index);
  let at = 0;
  let lowestSpace = firstSpace;
  for (const { start, end, separatorSpace } of readIndex(bytes, index)) {
    if (start !== at) throw damaged("invalid table index");
    yield { start, end, isOfStreams: lowestSpace >= KeySpace.piece };
    at = end + trailerBytes;
    lowestSpace = separatorSpace;
  }
  if (at !== metaindex.start) yield { start: at, end: metaindex.start - trailerBytes, isOfStreams: false };
  yield { ...metaindex, isOfStreams: false };
}

/** Returns true if a block has a valid checksum. */
export function isIntact(bytes: Buffer, { start, end }: Block): boolean {
  const isInBounds = end >= start && end + trailerBytes <= bytes.length;
  return isInBounds && maskedCrc32c(bytes, start, end + 1) === bytes.readUInt32LE(end + 1);
}

function checkBlock(bytes: Buffer, block: Block): void {
  if (!isIntact(bytes, block)) throw damaged(`checksum mismatch in the block at byte ${block.start}`);
}

function readHandle(cursor: ByteCursor): Block {
  const start = cursor.number();
  return { start, end: start + cursor.number() };
}

/** Yields the data blocks in order, each with the first byte of a key that is below all keys of the next block. */
function* readIndex(bytes: Buffer, { start, end }: Block): Generator<Block & { readonly separatorSpace: number }> {
  const stored = bytes.subarray(start, end);
  const entries = bytes[end] === 0 ? stored : unpackSnappy(stored);
  const restarts = entries.readUInt32LE(entries.length - 4);
  const cursor = new ByteCursor(entries.subarray(0, entries.length - 4 - restarts * 4));
  for (let separatorSpace = 0; !cursor.done;) {
    // Keys are prefix-compressed.
    const sharedBytes = cursor.number();
    const keyBytes = cursor.number();
    const valueBytes = cursor.number();
    const key = cursor.take(keyBytes);
    if (sharedBytes === 0) separatorSpace = key[0] ?? 0;
    yield { ...readHandle(new ByteCursor(cursor.take(valueBytes))), separatorSpace };
  }
}
