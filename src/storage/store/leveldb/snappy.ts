import { damaged } from "../events/damaged.ts";
import { ByteCursor } from "./byte-cursor.ts";

/** Upper bound of a decompressed table block. */
const unpackedBytesMax = 256 * 1024 * 1024;

/**
 * Decompresses a Snappy block (see Snappy's `format_description.txt`).
 * @throws AkasaError `store_damaged`
 */
export function unpackSnappy(packed: Buffer): Buffer {
  const source = new ByteCursor(packed);
  const size = source.number();
  if (size > unpackedBytesMax) throw damaged("a compressed block is too large");
  const target = Buffer.allocUnsafe(size);
  let at = 0;
  while (!source.done) {
    const tag = source.fixed(1);
    const kind = tag & 3;
    if (kind === 0) {
      // A long literal's length follows the tag, in up to four bytes.
      const lengthBytes = Math.max(0, (tag >> 2) - 59);
      const length = (lengthBytes === 0 ? tag >> 2 : source.fixed(lengthBytes)) + 1;
      if (at + length > size) throw damaged("a compressed block is longer than its declared size");
      at += source.take(length).copy(target, at);
      continue;
    }
    const length = kind === 1 ? ((tag >> 2) & 7) + 4 : (tag >> 2) + 1;
    const distanceBytes = kind === 3 ? 4 : kind;
    const distance = (kind === 1 ? (tag >> 5) << 8 : 0) + source.fixed(distanceBytes);
    if (distance === 0 || distance > at || at + length > size) throw damaged("a compressed block is invalid");
    // Copy byte by byte, because source and destination may overlap.
    for (const end = at + length; at < end; at++) target[at] = target[at - distance] as number;
  }
  if (at !== size) throw damaged("a compressed block is shorter than its declared size");
  return target;
}
