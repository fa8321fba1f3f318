import type { ClaimName } from "./peers.ts";

/**
 * The shards that have not confirmed a handoff to this shard yet. Their mesh messages still belong to the session's old
 * shard, so the session must not get them here, even after it has arrived.
 */
export class UnswitchedSources {
  /** By shard: the claim timestamp of each client. */
  readonly #claims = new Map<number, Map<string, number>>();

  add(shard: number, { clientId, timestamp }: ClaimName): void {
    const claims = this.#claims.get(shard) ?? new Map<string, number>();
    this.#claims.set(shard, claims.set(clientId, timestamp));
  }

  /** Handles a shard's confirmation. */
  switched(shard: number, { clientId, timestamp }: ClaimName): void {
    const claims = this.#claims.get(shard);
    if (claims?.get(clientId) === timestamp) claims.delete(clientId);
    if (claims?.size === 0) this.#claims.delete(shard);
  }

  /** Forgets an aborted handoff. */
  abort(claim: ClaimName): void {
    for (const shard of this.#claims.keys()) this.switched(shard, claim);
  }

  gone(shard: number): void {
    this.#claims.delete(shard);
  }

  /** Returns the clients that must not get the shard's mesh messages; undefined if there are none. */
  clientsOf(shard: number): ReadonlyMap<string, number> | undefined {
    return this.#claims.size === 0 ? undefined : this.#claims.get(shard);
  }
}
