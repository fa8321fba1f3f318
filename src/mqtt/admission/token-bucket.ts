/**
 * A token bucket whose burst size is one second's worth of tokens. The balance can become negative, because traffic
 * that has already passed is still charged. The caller then waits until the debt is repaid.
 */
export class TokenBucket {
  readonly #perMillisecond: number;
  readonly #capacity: number;
  #level: number;
  #filledAt: number;

  /**
   * @param perSecond the refill rate, and also the capacity (at least 1)
   * @param now monotonic milliseconds
   */
  constructor(perSecond: number, now: number) {
    this.#perMillisecond = perSecond / 1000;
    this.#capacity = Math.max(1, perSecond);
    this.#level = this.#capacity;
    this.#filledAt = now;
  }

  /** Consumes tokens, going into debt if necessary. Returns the milliseconds until the debt is repaid, or 0. */
  take(amount: number, now: number): number {
    this.#fill(now);
    this.#level -= amount;
    return this.#level >= 0 ? 0 : Math.ceil(-this.#level / this.#perMillisecond);
  }

  /** Consumes tokens if enough are available. Returns false otherwise. */
  tryTake(amount: number, now: number): boolean {
    this.#fill(now);
    if (this.#level < amount) return false;
    this.#level -= amount;
    return true;
  }

  /** Returns true if enough tokens are available. */
  has(amount: number, now: number): boolean {
    this.#fill(now);
    return this.#level >= amount;
  }

  #fill(now: number): void {
    this.#level = Math.min(this.#capacity, this.#level + (now - this.#filledAt) * this.#perMillisecond);
    this.#filledAt = now;
  }
}
