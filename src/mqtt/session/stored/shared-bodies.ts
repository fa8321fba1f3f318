/** Each read names the known bodies to the store, so their number is bounded. */
const knownMax = 256;

/** Stored bodies by their numbers. */
export type Bodies = ReadonlyMap<number, Buffer>;

/**
 * The bodies that several queues contain, for as long as a reader holds them. A body is forgotten with its last reader,
 * because the store may then delete the body and reuse its number.
 */
export class SharedBodies {
  readonly #known = new Map<number, Buffer>();
  readonly #readers = new Map<Buffer, number>();

  /** The most recently used bodies, which need not be read again. */
  get known(): Bodies {
    return this.#known;
  }

  /** Replaces the bodies that a reader holds. */
  exchange(previous: Bodies, next: Bodies): void {
    for (const [number, body] of next) {
      this.#readers.set(body, this.#readersOf(body) + 1);
      this.#known.delete(number);
      this.#known.set(number, body);
    }
    for (const [number, body] of previous) {
      this.#readers.set(body, this.#readersOf(body) - 1);
      if (this.#readersOf(body) > 0) continue;
      this.#readers.delete(body);
      if (this.#known.get(number) === body) this.#known.delete(number);
    }
    for (const number of this.#known.keys()) {
      if (this.#known.size <= knownMax) return;
      this.#known.delete(number);
    }
  }

  /** Returns one reader's part of the bytes of its bodies. All parts together count each body once. */
  shareOf(held: Bodies): number {
    let bytes = 0;
    for (const body of held.values()) bytes += body.length / this.#readersOf(body);
    return Math.ceil(bytes);
  }

  #readersOf(body: Buffer): number {
    return this.#readers.get(body) ?? 0;
  }
}
