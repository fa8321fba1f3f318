import { damaged } from "../events/damaged.ts";

/** Sequential reader for LevelDB's varints and byte strings. */
export class ByteCursor {
  readonly bytes: Buffer;
  at: number;

  constructor(bytes: Buffer, at = 0) {
    this.bytes = bytes;
    this.at = at;
  }

  get done(): boolean {
    return this.at >= this.bytes.length;
  }

  /** Reads a varint. @throws AkasaError `store_damaged` */
  number(): number {
    let value = 0;
    for (let factor = 1; factor < Number.MAX_SAFE_INTEGER; factor *= 128) {
      const byte = this.bytes[this.at++];
      if (byte === undefined) break;
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
    throw damaged("truncated varint");
  }

  /** Reads a little-endian number. @throws AkasaError `store_damaged` */
  fixed(length: number): number {
    return this.take(length).readUIntLE(0, length);
  }

  /** @throws AkasaError `store_damaged` */
  take(length: number): Buffer {
    const start = this.at;
    this.at += length;
    if (this.at > this.bytes.length) throw damaged("truncated data");
    return this.bytes.subarray(start, this.at);
  }
}
