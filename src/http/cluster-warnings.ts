import type { ClusterStatus, NodeStatus } from "../broker/mod.ts";

/** Tolerated clock offset between nodes, in seconds. */
const clockSecondsMax = 1;

/** Number of storage nodes needed to tolerate the loss of any one node. */
const storageNodesMin = 3;

/** Node conditions that need an operator's attention. */
const conditions: readonly (readonly [text: string, applies: (node: NodeStatus) => boolean])[] = [
  ["is down", ({ state }) => state === "gone"],
  ["is still joining", ({ state }) => state === "joining"],
  ["is draining", ({ isDraining }) => isDraining === true],
  ["is unreachable from this node", ({ state, isReachable }) => state !== "gone" && !isReachable],
  ["has clock skew", ({ clockAheadSeconds }) => Math.abs(clockAheadSeconds ?? 0) > clockSecondsMax],
];

/**
 * Returns the cluster warnings for /health. The endpoint is unauthenticated: node names already appear in /metrics, but
 * rejected machines are only counted.
 */
export function clusterWarnings(status: ClusterStatus): string[] {
  const { nodes, leader, etcd, refused, drift = [], storeRepairs = 0 } = status;
  const unhealthy = etcd?.members.filter(({ state }) => state !== "healthy").length ?? 0;
  const ofNodes = nodes.flatMap((node) =>
    conditions.flatMap(([text, applies]) => (applies(node) ? [`cluster: ${node.name} ${text}`] : [])),
  );
  const storageNodes = nodes.filter(({ stores }) => stores).length;
  const isFragile = storageNodes < Math.min(storageNodesMin, nodes.length);
  return [
    ...(isFragile
      ? [`cluster: only ${storageNodes} of ${nodes.length} nodes are storage nodes; no fault tolerance`]
      : []),
    ...(leader === null ? ["cluster: etcd has no leader"] : []),
    ...(storeRepairs === 0 ? [] : ["store: was corrupt and has been replaced; check the disk of this node"]),
    ...ofNodes,
    ...(unhealthy === 0 ? [] : [`cluster: etcd members that are not healthy: ${unhealthy}`]),
    ...Array.from(new Set(drift.map(({ node }) => node)), (node) => `cluster: ${node} has configuration drift`),
    ...(refused.length === 0 ? [] : [`cluster: machines that could not join: ${refused.length}`]),
  ];
}
