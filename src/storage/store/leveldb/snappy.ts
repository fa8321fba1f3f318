import { copyBytes } from "../../../foundation/base/mod.ts";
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
  let from = source.at;
  let at = 0;
  while (from < packed.length) {
    const tag = packed[from++] as number;
    const kind = tag & 3;
    if (kind === 0) {
      // A long literal's length follows the tag, in up to four bytes.
      const lengthBytes = Math.max(0, (tag >> 2) - 59);
      const length = (lengthBytes === 0 ? tag >> 2 : numberAt(packed, from, lengthBytes)) + 1;
      from += lengthBytes;
      if (from + length > packed.length || at + length > size)
        throw damaged("a compressed block is longer than its declared size");
      at = copyBytes(target, at, packed, from, from + length);
      from += length;
      continue;
    }
    const length = kind === 1 ? ((tag >> 2) & 7) + 4 : (tag >> 2) + 1;
    const distanceBytes = kind === 3 ? 4 : kind;
    const distance = (kind === 1 ? (tag >> 5) << 8 : 0) + numberAt(packed, from, distanceBytes);
    from += distanceBytes;
    if (distance === 0 || distance > at || at + length > size) throw damaged("a compressed block is invalid");
    // Copy byte by byte, because source and destination may overlap.
    for (const end = at + length; at < end; at++) target[at] = target[at - distance] as number;
  }
  if (at !== size) throw damaged("a compressed block is shorter than its declared size");
  return target;
}

/** Reads a little-endian number. Missing bytes count as 0; the block's length check catches that case. */
function numberAt(bytes: Buffer, at: number, count: number): number {
  let value = 0;
  for (let index = count - 1; index >= 0; index--) value = value * 256 + (bytes[at + index] ?? 0);
  return value;
}
