/** What a node can observe about its cluster without etcd. */
export interface Contact {
  readonly isLeaseOver: boolean;
  /** The number of other nodes in the node list. */
  readonly peers: number;
  /** The number of peers that have sent something recently. */
  readonly audible: number;
}

/** How long etcd gets to elect a leader and renew the lease, beyond the lease's end. */
const electionMilliseconds = 10_000;

/**
 * Decides whether other nodes may have taken over this node's sessions, so that their clients must reconnect there.
 *
 * A peer that considers this node dead first closes the link to it. While all links are alive, an expired lease
 * therefore means only that etcd is unreachable. A silent minority is usually a paused machine whose etcd member was
 * the leader, which delays all renewals. Waiting is safe, because a node without a lease acknowledges nothing.
 */
export class TakeoverWatch {
  /** Monotonic milliseconds; null while the lease is valid. */
  #overSince: number | null = null;

  /** Call several times per second. @param now monotonic milliseconds */
  mayBeTaken({ isLeaseOver, peers, audible }: Contact, now: number): boolean {
    this.#overSince = isLeaseOver ? (this.#overSince ?? now) : null;
    if (this.#overSince === null || audible >= peers) return false;
    const hasMajority = 2 * (audible + 1) > peers + 1;
    return !hasMajority || now - this.#overSince >= electionMilliseconds;
  }
}
