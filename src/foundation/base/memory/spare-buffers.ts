/** Log2 of the smallest pooled size, 4 KB. */
const smallest = 12;

/** Maximum size of the pool, and so of a pooled buffer. */
const keptBytesMax = 16 * 1024 * 1024;

/** Size classes per power of two, so a buffer is at most 25% larger than requested. */
const steps = 4;

/**
 * A buffer pool for large packets. Allocating a megabyte per packet triggers a garbage collection every few dozen
 * packets, which takes several times as long as forwarding them.
 */
export class SpareBuffers {
  /** Free lists by size class; see {@link orderOf}. */
  readonly #free: Buffer[][] = Array.from({ length: orderOf(keptBytesMax) + 1 }, () => []);
  readonly #own = new WeakSet<Buffer>();
  readonly #lent = new WeakSet<Buffer>();
  #bytes = 0;

  /** Total size of the free buffers. */
  get bytes(): number {
    return this.#bytes;
  }

  /** A buffer of at least `size` bytes. */
  make(size: number): Buffer {
    const order = orderOf(size);
    const free = this.#free[order];
    if (free === undefined) {
      const single = Buffer.allocUnsafeSlow(size);
      // Too large for the pool, but it can still be lent.
      if (order > 0) this.#own.add(single);
      return single;
    }
    const used = free.pop();
    if (used !== undefined) {
      this.#bytes -= used.length;
      return used;
    }
    const step = stepOf(size);
    const made = Buffer.allocUnsafeSlow(Math.ceil(size / step) * step);
    this.#own.add(made);
    return made;
  }

  /** Returns true if the buffer belongs to the pool. */
  has(buffer: Buffer): boolean {
    return this.#own.has(buffer);
  }

  /** Detaches a buffer from the pool because it is still being read. */
  part(buffer: Buffer): void {
    this.#own.delete(buffer);
    this.#lent.delete(buffer);
  }

  /** Transfers ownership of a buffer to the caller. Returns false if it is not from this pool. */
  transfer(buffer: Buffer): boolean {
    const isOurs = this.#own.has(buffer) || this.#lent.has(buffer);
    if (isOurs) this.part(buffer);
    return isOurs;
  }

  /** Prevents reuse of a buffer until {@link takeBack}. Returns false if it is not from this pool. */
  lend(buffer: Buffer): boolean {
    if (this.#own.delete(buffer)) this.#lent.add(buffer);
    return this.#lent.has(buffer);
  }

  /** Returns a lent buffer to the pool. */
  takeBack(buffer: Buffer): void {
    if (!this.#lent.delete(buffer)) return;
    this.#own.add(buffer);
    this.give(buffer);
  }

  /** Returns an unused buffer to the pool. Ignores a buffer that is not from this pool. */
  give(buffer: Buffer): void {
    if (buffer.length < 2 ** smallest || !this.#own.has(buffer) || this.#bytes + buffer.length > keptBytesMax) return;
    this.#bytes += buffer.length;
    this.#free[orderOf(buffer.length)]?.push(buffer);
  }
}

/** Returns the distance between size classes up to the next power of two. */
function stepOf(size: number): number {
  return 2 ** (32 - Math.clz32(size - 1)) / (2 * steps);
}

/** Returns the size class; negative if the size is too small to pool. */
function orderOf(size: number): number {
  return (32 - Math.clz32(size - 1) - smallest) * steps + Math.ceil(size / stepOf(size)) - 2 * steps;
}

/** Freeing a smaller buffer costs more than collecting it. */
const freedBytesMin = 4096;

/**
 * Frees a buffer now, which leaves all its views empty. V8 counts dead buffers as old objects, so a thread that drops
 * many buffers and few objects would run a full garbage collection for every few megabytes.
 *
 * Use it only on threads that transfer buffers anyway: the first detached buffer deoptimizes a thread.
 * @param buffer must have no other user, including a pending write
 */
export function freeBuffer(buffer: ArrayBuffer): void {
  if (buffer.byteLength >= freedBytesMin) buffer.transfer(0);
}
