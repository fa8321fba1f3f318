import type { ClusterReading, NodeReading } from "../broker/mod.ts";

/** Seconds by which a clock may be wrong. */
const clockSecondsMax = 1;

/** Nodes that have to store so that any one of them may be lost. */
const storingMin = 3;

/** What of a node somebody should look at. */
const troubles: readonly (readonly [what: string, isSo: (node: NodeReading) => boolean])[] = [
  ["does not run", ({ state }) => state === "gone"],
  ["has yet to join the others", ({ state }) => state === "joining"],
  ["cannot be reached from here", ({ state, isReachable }) => state !== "gone" && !isReachable],
  ["has another time", ({ clockAheadSeconds }) => Math.abs(clockAheadSeconds ?? 0) > clockSecondsMax],
];

/**
 * What somebody should look at. Whoever reaches the listener may read it, and the names of nodes in /metrics as well;
 * machines that are none are only counted.
 */
export function clusterWarnings({ nodes, leader, refused }: ClusterReading): string[] {
  const ofNodes = nodes.flatMap((node) =>
    troubles.flatMap(([what, isSo]) => (isSo(node) ? [`cluster: ${node.name} ${what}`] : [])),
  );
  const storing = nodes.filter(({ stores }) => stores).length;
  const isFragile = storing < Math.min(storingMin, nodes.length);
  return [
    ...(isFragile ? [`cluster: only ${storing} of ${nodes.length} nodes store, too few to do without one`] : []),
    ...(leader === null ? ["cluster: no member of etcd leads"] : []),
    ...ofNodes,
    ...(refused.length === 0 ? [] : [`cluster: machines that could not join: ${refused.length}`]),
  ];
}
