const slabBytes = 64 * 1024;

/** A larger message gets its own buffer: it would waste much of a slab and stay in memory until the next message. */
export const slabMessageBytesMax: number = slabBytes / 8;

/**
 * Slab allocator for short-lived messages that are released in FIFO order. For a small message, an allocation would
 * cost more than all other processing. In exchange, one surviving message keeps its whole slab alive.
 */
export class MessageSlab {
  readonly #slabBytes: number;
  #bytes: Buffer = Buffer.alloc(0);
  #end = 0;

  constructor(bytes: number = slabBytes) {
    this.#slabBytes = bytes;
  }

  /** Allocates `length` bytes, at most the size of a slab. Returns their offset in {@link bytes}. */
  take(length: number): number {
    if (this.#end + length > this.#bytes.length) {
      this.#bytes = Buffer.allocUnsafeSlow(this.#slabBytes);
      this.#end = 0;
    }
    const start = this.#end;
    this.#end += length;
    return start;
  }

  /** The current slab. */
  get bytes(): Buffer {
    return this.#bytes;
  }
}
