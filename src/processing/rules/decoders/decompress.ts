import { unzipSync } from "node:zlib";

import { undecodable } from "./decoded-value.ts";

/** Decompresses gzip or zlib data. Stops as soon as the output exceeds `bytesMax`. */
export function decompress(bytes: Uint8Array, bytesMax: number): Buffer {
  try {
    return unzipSync(bytes, { maxOutputLength: bytesMax });
  } catch (error) {
    if (error instanceof RangeError) throw undecodable(`the decompressed data is larger than ${bytesMax} bytes`);
    throw error;
  }
}
