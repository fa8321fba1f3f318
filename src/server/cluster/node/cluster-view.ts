import type { ClusterState } from "./membership.ts";
import type { Relay } from "../peer/relay.ts";
import type { NodeStatus, RefusedNode } from "../../shard/mod.ts";

/** The machines that recently failed to join. */
export function refusalsIn(state: ClusterState | null): readonly RefusedNode[] {
  return (state?.refusals ?? []).map(({ name, host, reason, time }) => ({ name, host, reason, time }));
}

/** The status of all nodes as seen from this node, including removed nodes that are still running. */
export function readNodes(
  state: ClusterState,
  index: number,
  relay: Pick<Relay, "connected" | "clockAhead" | "linkTo"> | null,
): readonly NodeStatus[] {
  return state.list.flatMap(({ name, hasLeft, servesOnly }, node): NodeStatus[] => {
    const entry = state.nodes.get(node);
    if (hasLeft && entry === undefined) return [];
    const progress = state.progress.get(node);
    const slots = [...state.slots].filter(([, { run }]) => run === entry?.run);
    const ahead = node === index ? 0 : (relay?.clockAhead(node) ?? null);
    return [
      {
        name,
        state: entry === undefined ? "gone" : hasLeft ? "leaving" : entry.isReady ? "running" : "joining",
        isDraining: entry?.isDraining === true,
        stores: servesOnly !== true,
        isReachable: node === index || relay?.connected.includes(node) === true,
        link: relay?.linkTo(node) ?? null,
        sessionsOf: [...new Set(slots.flatMap(([slot]) => state.list[state.homes[slot] ?? -1]?.name ?? []))],
        shards: slots.length,
        behind: progress?.behind ?? 0,
        clients: entry === undefined ? 0 : (progress?.clients ?? 0),
        version: entry?.version ?? null,
        supportedVersions: state.versions?.members[name] ?? null,
        clockAheadSeconds: ahead === null || entry === undefined ? null : Math.round(ahead / 100) / 10,
      },
    ];
  });
}

/** True if every running node has reported that its machine lacks the floating address. */
export function isAddressUnassigned({ nodes, progress }: ClusterState): boolean {
  const reports = Array.from(nodes, ([node, { run }]) =>
    progress.get(node)?.run === run ? progress.get(node) : undefined,
  );
  return reports.length > 0 && reports.every((report) => report?.hasFloatingAddress === false);
}

/**
 * Returns the node that keepalived checks, if it checks no other running node; otherwise null. If no node is checked,
 * the address is moved by other means.
 */
export function soleAddressHolder({ list, nodes, progress }: ClusterState): string | null {
  const [only, other] = [...nodes]
    .filter(([node, { run }]) => progress.get(node)?.run !== run || progress.get(node)?.isProbed !== false)
    .map(([node]) => node);
  if (nodes.size < 2 || only === undefined || other !== undefined) return null;
  return progress.get(only)?.isProbed === true ? (list[only]?.name ?? null) : null;
}
