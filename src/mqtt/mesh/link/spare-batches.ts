import { freeBuffer } from "../../../foundation/base/mod.ts";

/** The smallest capacity of a batch. */
export const batchBytesMin = 4096;

/** Limits of the pool: the number of buffers, and the size of each. */
const countMax = 16;
const bytesMax = 256 * 1024;

/** Maximum ratio of buffer size to requested size. Backpressure counts a batch's content, not its capacity. */
const excessMax = 4;

/**
 * A pool that reuses the buffers of received batches for outgoing batches. A new buffer per batch would cause page
 * faults, and V8 would repeatedly run full garbage collections in the receiver to free the buffers.
 */
export class SpareBatches {
  readonly #buffers: ArrayBuffer[] = [];

  /** Returns an uninitialized buffer of at least `size` bytes. */
  take(size: number): Buffer<ArrayBuffer> {
    const buffers = this.#buffers;
    for (let index = buffers.length - 1; index >= 0; index--) {
      const buffer = buffers[index] as ArrayBuffer;
      if (buffer.byteLength < size || buffer.byteLength > size * excessMax) continue;
      buffers.splice(index, 1);
      return Buffer.from(buffer);
    }
    return Buffer.allocUnsafeSlow(size);
  }

  /** Returns a buffer to the pool, or frees it. Nothing may refer to it any more. */
  giveBack(buffer: ArrayBuffer): void {
    if (buffer.byteLength < batchBytesMin || buffer.byteLength > bytesMax) return freeBuffer(buffer);
    if (this.#buffers.length === countMax) freeBuffer(this.#buffers.shift() as ArrayBuffer);
    this.#buffers.push(buffer);
  }
}
