import type { NodeEntry } from "./membership.ts";

/** The connectivity of the running nodes, by node index. */
export type Reaches = ReadonlyMap<number, Pick<NodeEntry, "isReady" | "unreached">>;

/**
 * Resolves a partial network partition. Two running nodes that cannot reach each other can exchange neither sessions
 * nor new subscriptions. One of the two must be evicted: the node that fewer other nodes can reach or, in a tie, the
 * node with the higher index.
 * @returns true if `other` must be evicted
 */
export function shouldEvict(other: number, own: number, nodes: Reaches): boolean {
  const [theirs, ours] = [reachedBy(other, [other, own], nodes), reachedBy(own, [other, own], nodes)];
  return theirs === ours ? other > own : theirs < ours;
}

function reachedBy(node: number, judged: readonly number[], nodes: Reaches): number {
  const unreached = nodes.get(node)?.unreached ?? [];
  return [...nodes].filter(
    ([third, entry]) =>
      !judged.includes(third) && entry.isReady && !entry.unreached.includes(node) && !unreached.includes(third),
  ).length;
}
