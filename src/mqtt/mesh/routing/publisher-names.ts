import { equalsRange } from "../../../foundation/base/mod.ts";

/** Cache size. On most brokers, fewer publishers than this are active within one second. */
const slotCount = 4096;

interface KnownName {
  readonly bytes: Buffer;
  readonly name: string;
}

/** A direct-mapped cache of client IDs and user names from other shards. It avoids allocating a string per message. */
export class PublisherNames {
  readonly #slots: (KnownName | undefined)[] = new Array<KnownName | undefined>(slotCount);

  /** Returns the name encoded in `bytes[start..end)`. */
  find(bytes: Buffer, start: number, end: number): string {
    if (start === end) return "";
    let hash = 0x811c9dc5;
    for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
    const slot = (hash ^ (hash >>> 15)) & (slotCount - 1);
    const known = this.#slots[slot];
    if (known !== undefined && equalsRange(known.bytes, bytes, start, end)) return known.name;
    const name = bytes.toString("utf8", start, end);
    this.#slots[slot] = { bytes: Buffer.from(bytes.subarray(start, end)), name };
    return name;
  }
}
