import { createHmac, randomBytes } from "node:crypto";

import type { Clock } from "../../../foundation/base/mod.ts";
import type { Verdict } from "../authenticator.ts";

/** Time to live and size of the cache. */
export interface CacheLimits {
  readonly seconds: number;
  readonly entriesMax: number;
}

interface Entry {
  readonly verdict: Verdict;
  /** Expiry, in clock milliseconds. */
  readonly end: number;
}

/** Caches verdicts by request. The cache key is a digest with a per-process secret, so no password stays in memory. */
export class VerdictCache {
  readonly #limits: CacheLimits;
  readonly #clock: Clock;
  readonly #key: Buffer = randomBytes(32);
  /** Oldest first, which is also expiry order. */
  readonly #entries = new Map<string, Entry>();

  constructor(limits: CacheLimits, clock: Clock) {
    this.#limits = limits;
    this.#clock = clock;
  }

  /** Number of entries, including expired entries that have not been evicted yet. */
  get size(): number {
    return this.#entries.size;
  }

  /** Digests the whole request, because the server may base its decision on any field. */
  keyOf(body: string): string {
    return createHmac("sha256", this.#key).update(body).digest("base64");
  }

  get(key: string): Verdict | null {
    const entry = this.#entries.get(key);
    if (entry === undefined) return null;
    const { verdict, end } = entry;
    const isExpired = verdict.kind === "accepted" && (verdict.expiresAt ?? Infinity) <= this.#clock.wallTime();
    if (end > this.#clock.now() && !isExpired) return verdict;
    this.#entries.delete(key);
    return null;
  }

  clear(): void {
    this.#entries.clear();
  }

  set(key: string, verdict: Verdict): void {
    const { seconds, entriesMax } = this.#limits;
    if (seconds === 0 || entriesMax === 0) return;
    this.#entries.delete(key);
    for (const oldest of this.#entries.keys()) {
      if (this.#entries.size < entriesMax) break;
      this.#entries.delete(oldest);
    }
    this.#entries.set(key, { verdict, end: this.#clock.now() + seconds * 1000 });
  }
}
