import type { MessageSource } from "../routing/message-source.ts";
import type { ReorderBuffer } from "../routing/reorder-buffer.ts";
import type { ClaimName } from "./peers.ts";

/**
 * The shards that have not confirmed a handoff to this shard yet. Their mesh messages still belong to the session's old
 * shard, so the session must not get them here, even after it has arrived.
 */
export class UnswitchedSources {
  /** By shard and client: the claim's timestamp, and the position of the shard's confirmation among its records. */
  readonly #claims = new Map<number, Map<string, { readonly timestamp: number; position: number }>>();

  add(shard: number, { clientId, timestamp }: ClaimName): void {
    const claims = this.#claims.get(shard) ?? new Map<string, { timestamp: number; position: number }>();
    this.#claims.set(shard, claims.set(clientId, { timestamp, position: Infinity }));
  }

  /** Handles a shard's confirmation. The messages that wait in its buffer precede the confirmation. */
  switched(shard: number, claim: ClaimName, buffer: ReorderBuffer): void {
    const known = this.#claims.get(shard)?.get(claim.clientId);
    if (known?.timestamp !== claim.timestamp) return;
    known.position = buffer.position;
    buffer.afterWaiting(() => {
      // A claim that has started again meanwhile has the same timestamp.
      if (this.#claims.get(shard)?.get(claim.clientId) === known) this.#remove(shard, claim);
    });
  }

  /** Forgets an aborted handoff. */
  abort(claim: ClaimName): void {
    for (const shard of this.#claims.keys()) this.#remove(shard, claim);
  }

  #remove(shard: number, { clientId, timestamp }: ClaimName): void {
    const claims = this.#claims.get(shard);
    if (claims?.get(clientId)?.timestamp === timestamp) claims.delete(clientId);
    if (claims?.size === 0) this.#claims.delete(shard);
  }

  gone(shard: number): void {
    this.#claims.delete(shard);
  }

  /** Returns false if every client may get the shard's mesh messages. */
  has(shard: number): boolean {
    return this.#claims.size > 0 && this.#claims.has(shard);
  }

  /** Returns true if the client must not get the current mesh message. */
  excludes(source: MessageSource, clientId: string): boolean {
    return source.precedes(this.#claims.get(source.shard)?.get(clientId)?.position ?? 0);
  }
}
