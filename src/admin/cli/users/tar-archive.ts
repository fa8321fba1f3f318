// Reads single files of a compressed tar archive. The other files pass by without being kept in memory or on disk.

import { createGunzip } from "node:zlib";
import { errorDetail } from "../../../foundation/base/mod.ts";

const blockBytes = 512;
const mebibyte = 1024 * 1024;
/** Bounds the time. */
const unpackedBytesMax = 1024 * mebibyte;
/** Bounds the memory. */
const wantedBytesMax = 256 * mebibyte;
const incomplete = "expected a complete tar archive";

/**
 * Yields the files whose paths match a pattern.
 * @param optional further files, whose content is null if they are too large
 * @throws RangeError if the archive is damaged or too large
 */
export async function* filesOfArchive(
  compressed: Buffer,
  patterns: readonly RegExp[],
  optional: RegExp,
): AsyncGenerator<[path: string, content: Buffer | null]> {
  await using chunks = unpack(compressed);
  let rest: Buffer = Buffer.alloc(0);
  /** Returns fewer than `count` only at the end of the archive. */
  const read = async (count: number, target: Buffer | null): Promise<number> => {
    for (let done = 0; done < count;) {
      if (rest.length === 0) {
        const next = await chunks.next();
        if (next.done === true) return done;
        rest = next.value;
      }
      const part = rest.subarray(0, count - done);
      target?.set(part, done);
      rest = rest.subarray(part.length);
      done += part.length;
    }
    return count;
  };
  const header = Buffer.alloc(blockBytes);
  const field = (start: number, length: number): string =>
    header.toString("utf8", start, start + length).replace(/\0.*/s, "");
  let wantedBytes = 0;
  while ((await read(blockBytes, header.fill(0))) > 0 && header[0] !== 0) {
    const [prefix, name, size] = [field(345, 155), field(0, 100), Number.parseInt(field(124, 12), 8)];
    if (!(size >= 0)) throw new RangeError(incomplete);
    const path = prefix === "" ? name : `${prefix}/${name}`;
    const isWanted = patterns.some((pattern) => pattern.test(path));
    if (isWanted) wantedBytes += size;
    if (wantedBytes > wantedBytesMax)
      throw new RangeError(`the files to import have more than ${wantedBytesMax / mebibyte} MiB`);
    const content = isWanted || (optional.test(path) && size <= wantedBytesMax) ? Buffer.alloc(size) : null;
    if ((await read(size, content)) < size) throw new RangeError(incomplete);
    await read(Math.ceil(size / blockBytes) * blockBytes - size, null);
    if (isWanted || optional.test(path)) yield [path, content];
  }
  // The checksum is at the end.
  await read(Infinity, null);
}

async function* unpack(compressed: Buffer): AsyncGenerator<Buffer, void> {
  let size = 0;
  try {
    for await (const chunk of createGunzip({ chunkSize: mebibyte / 4 }).end(compressed) as AsyncIterable<Buffer>) {
      size += chunk.length;
      if (size > unpackedBytesMax) throw new RangeError(`more than ${unpackedBytesMax / mebibyte} MiB`);
      yield chunk;
    }
  } catch (cause) {
    throw new RangeError(`the archive cannot be unpacked (${errorDetail(cause)})`, { cause });
  }
}
