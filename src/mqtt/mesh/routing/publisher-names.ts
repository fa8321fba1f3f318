/** Cache size. On most brokers, far fewer publishers than this are active within one second. */
const slotCount = 16_384;

/** A direct-mapped cache of client IDs and user names from other shards. It avoids allocating a string per message. */
export class PublisherNames {
  readonly #names = new Array<string>(slotCount).fill("");
  /** The UTF-8 bytes of each name, one per character. For ASCII, this is the name itself. */
  readonly #encoded = new Array<string>(slotCount).fill("");

  /** Returns the name encoded in `bytes[start..end)`. */
  find(bytes: Buffer, start: number, end: number): string {
    let hash = 0x811c9dc5;
    for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
    const slot = (hash ^ (hash >>> 15)) & (slotCount - 1);
    if (hasBytes(this.#encoded[slot] as string, bytes, start, end)) return this.#names[slot] as string;
    const name = bytes.toString("utf8", start, end);
    this.#names[slot] = name;
    this.#encoded[slot] = name.length === end - start ? name : bytes.toString("latin1", start, end);
    return name;
  }
}

function hasBytes(encoded: string, bytes: Buffer, start: number, end: number): boolean {
  if (encoded.length !== end - start) return false;
  for (let at = start; at < end; at++) if (encoded.charCodeAt(at - start) !== bytes[at]) return false;
  return true;
}
