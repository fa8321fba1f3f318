/** Clients to move between two nodes, which are given by their positions in the list of client counts. */
export interface Transfer {
  readonly from: number;
  readonly to: number;
  readonly clients: number;
}

/** Returns the fewest moves after which the client counts of the nodes differ by at most one. */
export function planTransfers(counts: readonly number[]): Transfer[] {
  const total = counts.reduce((sum, count) => sum + count, 0);
  const nodes = [...counts.entries()]
    .toSorted(([, one], [, other]) => other - one)
    // The fullest nodes keep the remainder.
    .map(([node, count], rank) => ({ node, surplus: count - Math.ceil((total - rank) / counts.length) }));
  const transfers: Transfer[] = [];
  for (const from of nodes) {
    for (const to of nodes) {
      const clients = Math.min(from.surplus, -to.surplus);
      if (clients <= 0) continue;
      from.surplus -= clients;
      to.surplus += clients;
      transfers.push({ from: from.node, to: to.node, clients });
    }
  }
  return transfers;
}

/** The number of clients in these transfers. */
export function clientsIn(transfers: readonly Transfer[]): number {
  return transfers.reduce((sum, { clients }) => sum + clients, 0);
}
