import type { PackedValues } from "../packed-values.ts";

/** Buffer sizes are rounded up to a multiple of this value, so that more buffers can be reused. */
const granuleBytes = 16 * 1024;

/** Maximum size of the pool. */
const keptBytesMax = 4 * 1024 * 1024;

/**
 * A buffer pool for queue pages. A page lives long enough that only a full garbage collection frees it, and many pages
 * are read between two collections.
 */
export class PageMemory {
  readonly #free: ArrayBuffer[] = [];
  #freeBytes = 0;

  /** Returns an uninitialized buffer of `size` bytes with its own `ArrayBuffer`. */
  take(size: number): Buffer<ArrayBuffer> {
    // A stalled client keeps its page, so a small page must not take a large buffer.
    const index = this.#free.findIndex(
      ({ byteLength }) => byteLength >= size && byteLength <= 4 * (size + granuleBytes),
    );
    const found = index < 0 ? undefined : this.#free.splice(index, 1)[0];
    if (found === undefined)
      return Buffer.allocUnsafeSlow(Math.ceil(size / granuleBytes) * granuleBytes).subarray(0, size);
    this.#freeBytes -= found.byteLength;
    return Buffer.from(found, 0, size);
  }

  /** Returns an unused buffer to the pool. */
  giveBack({ buffer }: PackedValues): void {
    if (this.#freeBytes + buffer.byteLength > keptBytesMax) return;
    this.#freeBytes += buffer.byteLength;
    this.#free.push(buffer);
  }
}
