import type { ClaimName } from "./peers.ts";
import { timeouts } from "../timing.ts";

/**
 * The claims for which this shard has recently given up a session. While a client replaces its session, the session
 * exists on no shard, so an earlier claim that arrives late would find the client identifier free.
 */
export class RecentTakeovers {
  #current = new Map<string, number>();
  #previous = new Map<string, number>();
  #rotatesAt = 0;

  add({ clientId, timestamp }: ClaimName): void {
    this.#current.set(clientId, timestamp);
  }

  /** Returns the timestamp of the client's latest takeover, or 0. @param now monotonic milliseconds */
  latest(clientId: string, now: number): number {
    if (now >= this.#rotatesAt) {
      this.#previous = this.#current;
      this.#current = new Map();
      this.#rotatesAt = now + timeouts.offer;
    }
    return this.#current.get(clientId) ?? this.#previous.get(clientId) ?? 0;
  }
}
