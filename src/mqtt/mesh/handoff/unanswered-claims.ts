import type { Claimant } from "./claimant.ts";
import type { ClaimName } from "./peers.ts";

/** A claim that proceeds without the responses of some slots. */
export interface UnansweredClaim extends ClaimName {
  /** The claiming shard. */
  readonly shard: number;
  hasPublished: boolean;
  /** Known only on the claiming shard. */
  readonly claimant?: Claimant;
  /** The slots that may have an older will, and to which this shard has not written a will fence yet. */
  unfenced: readonly number[];
}

/** Limit of the estimated memory of all entries. */
const bytesMax = 24 * 1024 * 1024;

function bytesOf(clientId: string): number {
  return 192 + 2 * clientId.length;
}

/**
 * The latest claim of each client, if a slot has not responded to it in time. That slot may still have an older will of
 * the client. An entry outlives its connection, and the oldest entries are evicted at the memory limit.
 */
export class UnansweredClaims {
  readonly #claims = new Map<string, UnansweredClaim>();
  #bytes = 0;

  get(clientId: string): UnansweredClaim | undefined {
    return this.#claims.get(clientId);
  }

  /** Adds a claim, unless a later claim of the client is known. The claim that stays gets all unfenced slots. */
  add(claim: UnansweredClaim): void {
    const known = this.#claims.get(claim.clientId);
    const latest = known !== undefined && known.timestamp > claim.timestamp ? known : claim;
    if (known?.shard === claim.shard) latest.unfenced = [...new Set([...known.unfenced, ...claim.unfenced])];
    if (latest !== claim) return;
    this.#delete(claim.clientId);
    this.#claims.set(claim.clientId, claim);
    this.#bytes += bytesOf(claim.clientId);
    for (const oldest of this.#claims.keys()) {
      if (this.#bytes <= bytesMax) break;
      this.#delete(oldest);
    }
  }

  /** Forgets the client's earlier claim. Stored wills have no timestamp, so it would also outdate the new will. */
  claimed({ clientId, timestamp }: ClaimName): void {
    if (timestamp > (this.#claims.get(clientId)?.timestamp ?? Infinity)) this.#delete(clientId);
  }

  /** Forgets a claim for the session of another user, so that the claim does not outdate that user's will. */
  refused({ clientId, timestamp }: ClaimName): void {
    if (this.#claims.get(clientId)?.timestamp === timestamp) this.#delete(clientId);
  }

  /** Forgets the claims of a shard that has ended, whose successor has their wills. */
  gone(shard: number): void {
    for (const claim of this.#claims.values()) if (claim.shard === shard) this.#delete(claim.clientId);
  }

  #delete(clientId: string): void {
    if (this.#claims.delete(clientId)) this.#bytes -= bytesOf(clientId);
  }
}
