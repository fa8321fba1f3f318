import { TokenBucket } from "./token-bucket.ts";

/** Inbound and outbound limits per second; 0 means unlimited. */
export interface Rates {
  readonly messagesIn: number;
  readonly bytesIn: number;
  readonly messagesOut: number;
  readonly bytesOut: number;
}

/** Names of the rates, in the order in which {@link RateBuckets} counts them. */
export const rateNames = ["messagesIn", "bytesIn", "messagesOut", "bytesOut"] as const;

/** Indexes into {@link rateNames}. */
export const Rate = { messagesIn: 0, bytesIn: 1, messagesOut: 2, bytesOut: 3 } as const;

/** No limits. */
export const noRates: Rates = Object.freeze({ messagesIn: 0, bytesIn: 0, messagesOut: 0, bytesOut: 0 });

/** The token buckets of one client, or those shared by the clients of a user, group or listener. */
export class RateBuckets {
  readonly #buckets: (TokenBucket | null)[] = [null, null, null, null];
  readonly #rates = [0, 0, 0, 0];
  /** Usage not yet reported to other shards. */
  readonly #unreported = [0, 0, 0, 0];
  #hasUnreported = false;
  /** Time when a limit was last exceeded. */
  #heldAt = -Infinity;
  readonly #onTaken: ((buckets: RateBuckets) => void) | null;

  /** @param onTaken called on first use, and on the first use after each {@link reportUsage} */
  constructor(rates: Rates, now: number, onTaken: ((buckets: RateBuckets) => void) | null = null) {
    this.#onTaken = onTaken;
    this.set(rates, now);
  }

  get rates(): Rates {
    const [messagesIn = 0, bytesIn = 0, messagesOut = 0, bytesOut = 0] = this.#rates;
    return { messagesIn, bytesIn, messagesOut, bytesOut };
  }

  /** Returns true if either of these two {@link rateNames} indexes has a limit. */
  limits(messages: number, bytes: number): boolean {
    return this.#buckets[messages] !== null || this.#buckets[bytes] !== null;
  }

  /** Applies new limits and keeps the current token balances. */
  set(rates: Rates, now: number): void {
    for (const [index, name] of rateNames.entries()) {
      const rate = rates[name];
      if (rate === this.#rates[index]) continue;
      const before = this.#buckets[index] ?? null;
      const bucket = rate === 0 ? null : new TokenBucket(rate, now);
      if (before !== null) bucket?.follow(before, now);
      this.#buckets[index] = bucket;
      this.#rates[index] = rate;
    }
  }

  /** Carries over the token balances from the buckets that these replace. */
  follow(before: RateBuckets, now: number): void {
    for (const [index, bucket] of this.#buckets.entries()) {
      const old = before.#buckets[index] ?? null;
      if (bucket !== null && old !== null) bucket.follow(old, now);
    }
  }

  /** Consumes tokens, going into debt if necessary. Returns the milliseconds until the debt is repaid. */
  take(rate: number, amount: number, now: number): number {
    const bucket = this.#buckets[rate] as TokenBucket | null;
    if (bucket === null) return 0;
    this.#unreported[rate] = (this.#unreported[rate] as number) + amount;
    if (!this.#hasUnreported) {
      this.#hasUnreported = true;
      this.#onTaken?.(this);
    }
    const wait = bucket.take(amount, now);
    if (wait > 0) this.#heldAt = now;
    return wait;
  }

  /** Consumes tokens for traffic on another shard. */
  takenElsewhere(rate: number, amount: number, now: number): void {
    this.#buckets[rate]?.take(amount, now);
  }

  /** Calls `report` with the usage since the last call. */
  reportUsage(report: (rate: number, amount: number) => void): void {
    for (const [rate, amount] of this.#unreported.entries()) {
      if (amount > 0) report(rate, amount);
      this.#unreported[rate] = 0;
    }
    this.#hasUnreported = false;
  }

  /**
   * Returns the milliseconds until all debt is repaid; 0 if not throttled. The result stays at least 1 for a second
   * after throttling, so that a client that pauses briefly for each message appears throttled throughout.
   */
  heldBackMilliseconds(now: number): number {
    const isHeld = now - this.#heldAt < 1000 && this.#buckets.some((bucket) => bucket !== null);
    return Math.max(isHeld ? 1 : 0, ...this.#buckets.map((bucket) => bucket?.take(0, now) ?? 0));
  }
}

/** The scopes for which operators can set rate limits at run time. */
export const rateScopes = ["client", "user", "group", "listener", "tenant"] as const;

/** One of {@link rateScopes}. */
export type RateScope = (typeof rateScopes)[number];

/** Maximum number of run-time overrides. */
const overridesMax = 10_000;

/** Maximum number of users that `inUse` lists. Groups and listeners together have the same limit. */
const listedMax = 1000;

type Shared = Map<string, WeakRef<RateBuckets>>;

/**
 * Holds this shard's shared buckets for users, groups and listeners, and the run-time overrides of configured rate
 * limits.
 */
export class RateLimitRegistry {
  /** Sends an override, or null for its removal, to the other shards. Set if there are several shards. */
  onSet: (key: string, rates: Rates | null) => void = () => {};
  /** Makes all connections reapply their limits. Set by the shard. */
  onChanged: () => void = () => {};
  readonly #now: () => number;
  readonly #overrides = new Map<string, Rates>();
  /** Kept alive by the connections that use them. Users are separate because there can be one per client. */
  readonly #users: Shared = new Map();
  readonly #others: Shared = new Map();
  /** Removes an entry after the last connection of its user, group or listener is gone. */
  readonly #unused = new FinalizationRegistry<string>((key) => {
    if (this.inUseBy(key) === null) this.#mapFor(key).delete(key);
  });
  /** Buckets with usage not yet reported to other shards. */
  readonly #taken = new Map<string, RateBuckets>();
  /** True if there are other shards to report to with {@link reportUsage}. */
  hasOthers = false;

  /** @param now monotonic milliseconds */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** All run-time overrides. */
  get all(): ReadonlyMap<string, Rates> {
    return this.#overrides;
  }

  /** Returns the run-time override if there is one, and `configured` otherwise. */
  ratesOf(scope: RateScope, name: string, configured: Rates): Rates {
    // Every CONNECT gets here several times, and building the key costs more than the lookup.
    if (this.#overrides.size === 0) return configured;
    return this.#overrides.get(keyOf(scope, name)) ?? configured;
  }

  /** Returns the shared buckets of a user, group or listener, or null if it has no limits. */
  shared(scope: RateScope, name: string, configured: Rates): RateBuckets | null {
    const rates = this.ratesOf(scope, name, configured);
    const key = keyOf(scope, name);
    const known = this.inUseBy(key);
    if (known !== null) {
      known.set(rates, this.#now());
      return known;
    }
    if (rateNames.every((rate) => rates[rate] === 0)) return null;
    const buckets = new RateBuckets(rates, this.#now(), (taken) => {
      if (this.hasOthers) this.#taken.set(key, taken);
    });
    this.#mapFor(key).set(key, new WeakRef(buckets));
    this.#unused.register(buckets, key);
    return buckets;
  }

  /** Iterates over the shared buckets in use: up to 1,000 users, and up to 1,000 groups and listeners. */
  *inUse(): IterableIterator<readonly [key: string, buckets: RateBuckets]> {
    for (const shared of [this.#others, this.#users]) {
      let listed = 0;
      for (const [key, reference] of shared) {
        const buckets = reference.deref();
        if (buckets === undefined) continue;
        yield [key, buckets];
        if (++listed === listedMax) break;
      }
    }
  }

  /** Returns the shared buckets for a key, or null if it has no clients or no limits. */
  inUseBy(key: string): RateBuckets | null {
    return this.#mapFor(key).get(key)?.deref() ?? null;
  }

  /** Calls `report` with the usage since the last call. Idle users cost nothing. */
  reportUsage(report: (key: string, rate: number, amount: number) => void): void {
    for (const [key, buckets] of this.#taken) buckets.reportUsage((rate, amount) => report(key, rate, amount));
    this.#taken.clear();
  }

  /** Sets an override, or removes it if `rates` is null. Returns false if there are too many overrides. */
  set(scope: RateScope, name: string, rates: Rates | null): boolean {
    const key = keyOf(scope, name);
    if (rates !== null && this.#overrides.size >= overridesMax && !this.#overrides.has(key)) return false;
    this.adopt(key, rates);
    this.onSet(key, rates);
    return true;
  }

  /** Applies an override without sending it to other shards. */
  adopt(key: string, rates: Rates | null): void {
    if (rates === null) {
      this.#overrides.delete(key);
      // Clear the limits here, because there may be no connected client to reapply the configured ones.
      this.inUseBy(key)?.set(noRates, this.#now());
    } else this.#overrides.set(key, rates);
    this.onChanged();
  }

  /** Accounts for traffic on another shard. */
  takenElsewhere(key: string, rate: number, amount: number): void {
    this.inUseBy(key)?.takenElsewhere(rate, amount, this.#now());
  }

  #mapFor(key: string): Shared {
    return key.startsWith(userKeyPrefix) ? this.#users : this.#others;
  }
}

/** Returns the map key for a scope and name. */
export function keyOf(scope: RateScope, name: string): string {
  return `${scope} ${name}`;
}

/** The prefix of user keys. */
const userKeyPrefix = keyOf("user", "");

/** Serializes limits as a string for another shard. */
export function packRates(rates: Rates | null): string {
  return rates === null ? "" : rateNames.map((name) => rates[name]).join(",");
}

export function unpackRates(text: string): Rates | null {
  if (text === "") return null;
  const [messagesIn = 0, bytesIn = 0, messagesOut = 0, bytesOut = 0] = text.split(",").map(Number);
  return { ...noRates, messagesIn, bytesIn, messagesOut, bytesOut };
}
