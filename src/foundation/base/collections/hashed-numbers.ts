import { hashOf } from "./linked-table.ts";

/** Initial number of buckets; a power of two. */
const firstBuckets = 64;

/** An entry is the key's hash, the number, the next entry in the bucket, and the count of earlier equal hashes. */
const entryLength = 4;
const firstEntries = 64;
const none = -1;

/**
 * A multimap from strings to numbers, such as from user names to line numbers. Keys are not stored, so a lookup also
 * returns numbers of keys with the same hash, and the caller must check them.
 *
 * The table contains no objects: a million new objects would cause a garbage collection pause of 100 ms. To avoid
 * similar pauses it grows by one bucket at a time, like `LinkedTable`.
 */
export class HashedNumbers {
  #entries = new Int32Array(firstEntries * entryLength);
  /** Offset of the newest entry in each bucket. */
  #buckets = new Int32Array(firstBuckets).fill(none);
  #bucketCount = firstBuckets;
  /** The largest power of two that is not above the number of buckets. */
  #round = firstBuckets;
  #used = 0;

  /**
   * Adds a number. Returns how many numbers with the same hash were added before.
   *
   * @param number from 0 to 2,147,483,647
   */
  add(text: string, number: number): number {
    if (this.#used === this.#entries.length) this.#entries = doubled(this.#entries);
    if (this.#used >= this.#bucketCount * entryLength) this.#splitBucket();
    const hash = hashOf(text);
    let last = this.#first(hash);
    while (last !== none && this.#entries[last] !== hash) last = this.#entries[last + 2] as number;
    const before = last === none ? 0 : (this.#entries[last + 3] as number) + 1;
    this.#entries.set([hash, number, none, before], this.#used);
    this.#link(this.#used);
    this.#used += entryLength;
    return before;
  }

  /** Returns the numbers of all keys with this key's hash, in insertion order. */
  of(text: string): number[] {
    const hash = hashOf(text);
    const numbers: number[] = [];
    for (let at = this.#first(hash); at !== none; at = this.#entries[at + 2] as number) {
      if (this.#entries[at] === hash) numbers.push(this.#entries[at + 1] as number);
    }
    return numbers.toReversed();
  }

  /** Removes and returns the key's newest number that satisfies `matches`, or null if there is none. */
  take(text: string, matches: (number: number) => boolean): number | null {
    const hash = hashOf(text);
    let before = none;
    for (let at = this.#first(hash); at !== none; at = this.#entries[at + 2] as number) {
      const number = this.#entries[at + 1] as number;
      if (this.#entries[at] === hash && matches(number)) {
        const next = this.#entries[at + 2] as number;
        if (before === none) this.#buckets[this.#bucketOf(hash)] = next;
        else this.#entries[before + 2] = next;
        this.#entries[at + 1] = none;
        return number;
      }
      before = at;
    }
    return null;
  }

  #first(hash: number): number {
    return this.#buckets[this.#bucketOf(hash)] as number;
  }

  #link(at: number): void {
    const bucket = this.#bucketOf(this.#entries[at] as number);
    this.#entries[at + 2] = this.#buckets[bucket] as number;
    this.#buckets[bucket] = at;
  }

  #bucketOf(hash: number): number {
    const bucket = hash & (2 * this.#round - 1);
    return bucket < this.#bucketCount ? bucket : bucket - this.#round;
  }

  /** Splits the next bucket in two, preserving the order of entries. */
  #splitBucket(): void {
    if (this.#bucketCount === this.#buckets.length) this.#buckets = doubled(this.#buckets);
    const to = this.#bucketCount++;
    const from = to - this.#round;
    let at = this.#buckets[from] as number;
    let [lastStaying, lastMoving] = [none, none];
    this.#buckets[from] = this.#buckets[to] = none;
    while (at !== none) {
      const next = this.#entries[at + 2] as number;
      const moves = ((this.#entries[at] as number) & this.#round) !== 0;
      const before = moves ? lastMoving : lastStaying;
      if (before === none) this.#buckets[moves ? to : from] = at;
      else this.#entries[before + 2] = at;
      this.#entries[at + 2] = none;
      if (moves) lastMoving = at;
      else lastStaying = at;
      at = next;
    }
    if (this.#bucketCount === 2 * this.#round) this.#round = this.#bucketCount;
  }
}

function doubled(numbers: Int32Array<ArrayBuffer>): Int32Array<ArrayBuffer> {
  const larger = new Int32Array(numbers.length * 2);
  larger.set(numbers);
  return larger;
}
