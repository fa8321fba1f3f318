/** A name and a lower bound of its count. */
export interface Hitter {
  readonly name: string;
  readonly count: number;
}

/** Tracking this many names bounds the error at 0.1% of the total. */
const keptMax = 1000;
/** Names are truncated to this length, because 64 KB names would exhaust memory. */
const charactersMax = 512;

/**
 * Finds the names with the highest counts in bounded memory (Misra and Gries 1982, with batched decrements). A count is
 * underestimated by at most {@link error}, which is at most 0.1% of the total.
 */
export class HeavyHitters {
  readonly #counts = new Map<string, number>();
  #subtracted = 0;

  /** The maximum undercount. */
  get error(): number {
    return this.#subtracted;
  }

  add(name: string, amount: number): void {
    const key = name.length > charactersMax ? name.slice(0, charactersMax) : name;
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + amount);
    if (this.#counts.size > 2 * keptMax) this.#reduce();
  }

  /** Returns all tracked names, highest count first. */
  sums(): Hitter[] {
    const all = Array.from(this.#counts, ([name, count]) => ({ name, count }));
    return all.toSorted((a, b) => b.count - a.count);
  }

  /** Subtracts the median from all counts, which evicts half of the names. */
  #reduce(): void {
    const amount = [...this.#counts.values()].toSorted((a, b) => b - a)[keptMax] ?? 0;
    this.#subtracted += amount;
    for (const [name, count] of this.#counts) {
      if (count > amount) this.#counts.set(name, count - amount);
      else this.#counts.delete(name);
    }
  }
}
