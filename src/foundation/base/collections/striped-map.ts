const splitAbove = 4096;
/** With this many stripes, a page from a million entries scans about a thousand. */
const stripeCount = 1024;

/** Entries that one call of {@link StripedMap.after} scans: about 2 ms of work. */
const scannedMax = 2048;

/** A page of entries, in the order of {@link StripedMap.after}. */
export interface StripedPage<Entry> {
  readonly entries: readonly Entry[];
  /** The key after which the next page starts; null on the last page. */
  readonly next: string | null;
}

/**
 * A map for millions of entries that contain their own key. A full Map rehashes all entries in one pause, which takes
 * 100 ms for a million entries. This map splits into many Maps that rehash independently. Insertion order is preserved
 * only before the split.
 *
 * Unlike a `LinkedTable`, it may be modified during iteration.
 */
export class StripedMap<Entry> {
  readonly #keyOf: (entry: Entry) => string;
  #small: Map<string, Entry> | null = new Map();
  #stripes: Map<string, Entry>[] = noStripes;
  #size = 0;

  constructor(keyOf: (entry: Entry) => string) {
    this.#keyOf = keyOf;
  }

  get size(): number {
    return this.#size;
  }

  get(key: string): Entry | undefined {
    return (this.#small ?? this.#stripeOf(key)).get(key);
  }

  /** Adds an entry, replacing any entry with the same key. */
  add(entry: Entry): void {
    const key = this.#keyOf(entry);
    const map = this.#small ?? this.#stripeOf(key);
    const { size } = map;
    map.set(key, entry);
    this.#size += map.size - size;
    if (map === this.#small && map.size > splitAbove) this.#split(map);
  }

  /** Removes the entry with the same key; false if there is none. */
  delete(entry: Entry): boolean {
    const key = this.#keyOf(entry);
    const isDeleted = (this.#small ?? this.#stripeOf(key)).delete(key);
    if (isDeleted) this.#size--;
    return isDeleted;
  }

  get isEmpty(): boolean {
    return this.#size === 0;
  }

  /** Yields all entries. An entry that exists during the whole iteration is yielded exactly once. */
  *values(): Generator<Entry> {
    if (this.#small !== null) {
      // A split does not modify this Map, so the iteration can continue.
      yield* this.#small.values();
      return;
    }
    for (const stripe of this.#stripes) yield* stripe.values();
  }

  /**
   * Returns up to `limit` entries after a key (null: from the start), ordered by stripe and then by key. Paging is
   * stateless and returns each unchanged entry once. If few entries match, a short or empty page may not be the last.
   */
  after(key: string | null, limit: number, matches: (entry: Entry) => boolean = () => true): StripedPage<Entry> {
    const found: Entry[] = [];
    const start = key === null ? 0 : stripeOf(key);
    const stripes = this.#small === null ? stripesFrom(this.#stripes, start) : likeStripes(this.#small, start);
    let scanned = 0;
    for (const [index, stripe] of stripes) {
      if (stripe.size === 0) continue;
      const afterKey = index === start ? key : null;
      // Fetch one extra entry to detect whether there is a next page.
      const first = this.#firstOf(stripe, { afterKey, limit: limit - found.length + 1, matches });
      for (const entry of first) {
        if (found.length === limit) return { entries: found, next: this.#keyOf(found[limit - 1] as Entry) };
        found.push(entry);
      }
      scanned += stripe.size;
      if (scanned < scannedMax || index + 1 === stripeCount) continue;
      const last = this.#lastOf(stripe);
      // If the page started after a large stripe's last entry, continue, or the next page would start there again.
      if (afterKey === null || last > afterKey) return { entries: found, next: last };
    }
    return { entries: found, next: null };
  }

  /** Returns the lowest entries after a key, in order. Sorting a whole large stripe would be several times slower. */
  #firstOf(
    stripe: Stripe<Entry>[1],
    { afterKey, limit, matches }: { afterKey: string | null; limit: number; matches: (entry: Entry) => boolean },
  ): readonly Entry[] {
    const keyOf = this.#keyOf;
    const first: Entry[] = [];
    for (const entry of stripe.values()) {
      const key = keyOf(entry);
      if (afterKey !== null && key <= afterKey) continue;
      if (first.length === limit && key >= keyOf(first[limit - 1] as Entry)) continue;
      if (!matches(entry)) continue;
      let low = 0;
      for (let high = first.length; low < high;) {
        const middle = (low + high) >>> 1;
        if (keyOf(first[middle] as Entry) < key) low = middle + 1;
        else high = middle;
      }
      first.splice(low, 0, entry);
      if (first.length > limit) first.pop();
    }
    return first;
  }

  /** The largest key of a stripe that has entries. */
  #lastOf(stripe: Stripe<Entry>[1]): string {
    let last = "";
    for (const entry of stripe.values()) {
      const key = this.#keyOf(entry);
      if (key > last) last = key;
    }
    return last;
  }

  #split(small: Map<string, Entry>): void {
    this.#stripes = Array.from({ length: stripeCount }, () => new Map<string, Entry>());
    this.#small = null;
    for (const [key, entry] of small) this.#stripeOf(key).set(key, entry);
  }

  #stripeOf(key: string): Map<string, Entry> {
    return this.#stripes[stripeOf(key)] as Map<string, Entry>;
  }
}

/** Returns true if `key` comes before `other` in the order of {@link StripedMap.after}. */
export function keyPrecedes(key: string, other: string): boolean {
  const distance = stripeOf(other) - stripeOf(key);
  return distance === 0 ? key < other : distance > 0;
}

/** Stored positions of retained replays depend on this function and on {@link stripeCount}. */
function stripeOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return (hash ^ (hash >>> 16)) & (stripeCount - 1);
}

/** A stripe's index and entries (a Map, or a Set before the split). */
type Stripe<Entry> = readonly [index: number, entries: { readonly size: number; values(): Iterable<Entry> }];

function* stripesFrom<Entry>(stripes: readonly ReadonlyMap<string, Entry>[], start: number): Generator<Stripe<Entry>> {
  for (let index = start; index < stripes.length; index++) yield [index, stripes[index] as ReadonlyMap<string, Entry>];
}

/** Groups a small table by stripe, so that a split between two pages does not change the order. */
function likeStripes<Entry>(small: ReadonlyMap<string, Entry>, start: number): readonly Stripe<Entry>[] {
  // Build only non-empty stripes: most tables are tiny, and a wildcard scans one table per topic level.
  const stripes = new Map<number, Set<Entry>>();
  for (const [key, entry] of small) {
    const index = stripeOf(key);
    if (index < start) continue;
    const stripe = stripes.get(index);
    if (stripe === undefined) stripes.set(index, new Set([entry]));
    else stripe.add(entry);
  }
  return [...stripes].toSorted(([one], [other]) => one - other);
}

const noStripes: never[] = [];
