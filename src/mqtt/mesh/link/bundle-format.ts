// A bundle carries the batches of one shard to several shards of another node. Records that occur in several batches
// are stored once, so a message crosses the network once per node. The receiving node restores the original batches.
//
//   parts       4 bytes: the offset of the first part
//   shared      the shared records
//   each part   receiving shard(2), size of the restored batch(4), length(4) insertions, length(4) own bytes
//   insertion   offset in the own bytes(4), start(4) and end(4) of the shared records that belong there
import { assert } from "../../../foundation/base/mod.ts";
import { BatchReader } from "./batch-reader.ts";
import type { BatchWriter } from "./batch-writer.ts";

/** Size of the field that precedes the shared records. */
export const bundleHeadBytes = 4;

/** The batch for one shard, without its shared records. */
export interface BundlePart {
  readonly shard: number;
  /** Size of the restored batch. */
  readonly size: number;
  /** The encoded insertions. */
  readonly insertions: Buffer;
  readonly own: Buffer;
}

/** Size of an insertion. */
export const insertionBytes = 12;

/** Appends a part to a bundle. */
export function writePart(writer: BatchWriter, { shard, size, insertions, own }: BundlePart): void {
  writer.short(shard);
  writer.word(size);
  writer.data(insertions);
  writer.data(own);
}

/** Returns the parts of a bundle, as views. */
export function partsOf(bundle: Uint8Array): BundlePart[] {
  const reader = new BatchReader(bundle);
  const parts: BundlePart[] = [];
  for (reader.at = reader.word(); !reader.done;) {
    parts.push({ shard: reader.short(), size: reader.word(), insertions: reader.data(), own: reader.data() });
  }
  return parts;
}

/** Restores the batch of a part, in a buffer of its own. */
export function restoreBatch(bundle: Buffer, { size, insertions, own }: BundlePart): Uint8Array<ArrayBuffer> {
  const batch = Buffer.allocUnsafeSlow(size);
  let [at, copied] = [0, 0];
  for (let next = 0; next < insertions.length; next += insertionBytes) {
    const offset = insertions.readUInt32LE(next);
    at += own.copy(batch, at, copied, offset);
    at += bundle.copy(batch, at, insertions.readUInt32LE(next + 4), insertions.readUInt32LE(next + 8));
    copied = offset;
  }
  at += own.copy(batch, at, copied);
  assert(at === size, "a restored batch has the announced size");
  return batch;
}
