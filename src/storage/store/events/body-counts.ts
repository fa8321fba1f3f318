const segmentBits = 12;
const segmentSize = 1 << segmentBits;
const countMax = 0xffff_ffff;

interface Segment {
  readonly counts: Uint32Array;
  /** Number of non-zero counts. */
  used: number;
}

/**
 * Reference counts of the bodies that have their own key. Uses four bytes per body, off the V8 heap, and is restored
 * at startup. A body in a single queue is stored inline and is not counted.
 */
export class BodyCounts {
  readonly #segments = new Map<number, Segment>();
  #size = 0;

  /** Number of referenced bodies. */
  get size(): number {
    return this.#size;
  }

  add(body: number, references: number): void {
    const index = Math.floor(body / segmentSize);
    let segment = this.#segments.get(index);
    if (segment === undefined) {
      segment = { counts: new Uint32Array(segmentSize), used: 0 };
      this.#segments.set(index, segment);
    }
    const slot = body % segmentSize;
    const before = segment.counts[slot] as number;
    if (before === 0 && references > 0) {
      segment.used++;
      this.#size++;
    }
    segment.counts[slot] = Math.min(countMax, before + references);
  }

  /** Releases one reference to a body. Returns true if it was the last. */
  release(body: number): boolean {
    if (this.#size === 0) return false;
    const index = Math.floor(body / segmentSize);
    const segment = this.#segments.get(index);
    const slot = body % segmentSize;
    const before = segment?.counts[slot] ?? 0;
    if (segment === undefined || before === 0) return false;
    segment.counts[slot] = before - 1;
    if (before > 1) return false;
    this.#size--;
    segment.used--;
    if (segment.used === 0) this.#segments.delete(index);
    return true;
  }

  has(body: number): boolean {
    return this.referencesTo(body) > 0;
  }

  referencesTo(body: number): number {
    return this.#segments.get(Math.floor(body / segmentSize))?.counts[body % segmentSize] ?? 0;
  }
}
