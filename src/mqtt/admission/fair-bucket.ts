// A token bucket that several clients share by max-min fairness.

/** What one client, or all clients of another shard, owe to a {@link FairBucket}. */
export class Share {
  /** Tokens that were consumed and are not repaid yet. */
  debt = 0;
  /** The number of clients that this share stands for. */
  weight = 1;
  /** True while the bucket lists this share among its debtors. */
  isListed = false;
}

/** With more debtors than this, repayments are batched, because each one visits all debtors. */
const unbatchedDebtorsMax = 16;
const batchMilliseconds = 50;

/** Passes over the debtors in one repayment. Tokens that are left after the last pass count towards the next one. */
const passesMax = 8;

/** Debts below this are rounding errors. */
const negligible = 1e-6;

/**
 * Consumed tokens become a debt of the client that consumed them, and the refill repays all debts at the same speed
 * (generalized processor sharing). A client has to wait only while both are true: all debts together exceed one
 * second's worth, and its own debt exceeds its part of that amount. So a client that stays within its share never
 * waits, and the others divide what it leaves. With one client, this is an ordinary token bucket.
 */
export class FairBucket {
  #perSecond: number;
  readonly #debtors: Share[] = [];
  #debt = 0;
  #weight = 0;
  /** The time up to which the refill has been distributed, in monotonic milliseconds. */
  #repaidTo = 0;
  #visitedAt = 0;

  /** @param perSecond the refill rate, and also the burst size (at least 1) */
  constructor(perSecond: number) {
    this.#perSecond = perSecond;
  }

  /** Consumes tokens. A negative amount returns tokens that were not used after all. */
  take(share: Share, amount: number, now: number): void {
    this.#repay(now);
    const change = Math.max(amount, -share.debt);
    share.debt += change;
    this.#debt += change;
    if (share.isListed || change <= 0) return;
    share.isListed = true;
    this.#debtors.push(share);
    this.#weight += share.weight;
  }

  /**
   * Returns 0 if the client may proceed, and otherwise an estimate of its wait, which depends on the other clients.
   * @param slack tokens by which the client may exceed the limit
   */
  waitMilliseconds(share: Share, now: number, slack: number): number {
    const ofAll = this.excess(now) - slack;
    if (ofAll <= negligible || !share.isListed) return 0;
    const own = (share.debt * this.#weight) / share.weight - this.#burst - slack;
    return own <= negligible ? 0 : Math.ceil((Math.min(ofAll, own) * 1000) / this.#perSecond);
  }

  /** Returns the tokens by which all debts together exceed the burst size; negative while tokens are left. */
  excess(now: number): number {
    this.#repay(now);
    return Math.max(0, this.#debt - this.#refill(now)) - this.#burst;
  }

  /** Returns a client's current debt. */
  debtOf(share: Share, now: number): number {
    this.#repay(now);
    return share.debt;
  }

  /** The number of local clients that have a debt, given the shares that stand for other shards. */
  debtorsExcept(others: Iterable<Share>): number {
    let count = this.#debtors.length;
    for (const share of others) if (share.isListed) count--;
    return count;
  }

  /** Changes the number of clients that a share stands for. */
  reweigh(share: Share, weight: number): void {
    if (share.isListed) this.#weight += weight - share.weight;
    share.weight = weight;
  }

  /** Changes the rate; 0 cancels all debts. A burst that the old rate allowed counts as at most one new burst. */
  setRate(perSecond: number, now: number): void {
    this.#repay(now);
    const overdraft = Math.max(0, this.#debt - this.#burst);
    this.#perSecond = perSecond;
    const kept = perSecond === 0 ? 0 : Math.min(this.#debt, this.#burst + overdraft);
    for (const share of this.#debtors) share.debt = kept === 0 ? 0 : share.debt * (kept / this.#debt);
    this.#distribute(0);
    this.#repaidTo = now;
  }

  get #burst(): number {
    return Math.max(1, this.#perSecond);
  }

  #refill(now: number): number {
    return ((now - this.#repaidTo) * this.#perSecond) / 1000;
  }

  #repay(now: number): void {
    const count = this.#debtors.length;
    if (now <= this.#visitedAt || (count > unbatchedDebtorsMax && now < this.#visitedAt + batchMilliseconds)) return;
    this.#visitedAt = now;
    let tokens = this.#refill(now);
    for (let pass = 0; pass < passesMax && tokens > negligible && this.#debtors.length > 0; pass++) {
      tokens = this.#distribute(tokens);
    }
    this.#repaidTo = this.#debtors.length === 0 ? now : now - (tokens * 1000) / this.#perSecond;
  }

  /** Offers each debtor an equal part of the tokens. Returns the tokens that the debtors did not need. */
  #distribute(tokens: number): number {
    const debtors = this.#debtors;
    const part = tokens / this.#weight;
    let left = 0;
    this.#debt = 0;
    this.#weight = 0;
    for (let index = debtors.length - 1; index >= 0; index--) {
      const share = debtors[index] as Share;
      share.debt -= part * share.weight;
      if (share.debt > negligible) {
        this.#debt += share.debt;
        this.#weight += share.weight;
        continue;
      }
      left += Math.max(0, -share.debt);
      share.debt = 0;
      share.isListed = false;
      debtors[index] = debtors[debtors.length - 1] as Share;
      debtors.pop();
    }
    return left;
  }
}
