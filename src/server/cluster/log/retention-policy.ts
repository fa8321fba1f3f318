import { majorityOf } from "../etcd/etcd-members.ts";
import type { EtcdUsage } from "../etcd/etcd-space.ts";
import type { NodeList } from "../node/node-list.ts";

/** What a storage node needs from the log. */
export interface ReplicaPosition {
  /** The log position that the node has flushed to disk; 0 if unknown. */
  readonly flushed: number;
  /** True if the node is applying the log or copying a snapshot. */
  readonly isRunning: boolean;
}

/** etcd maps its database into memory, so the retained log counts towards a machine's memory use. */
const baseBudgetBytes = 128 * 1024 * 1024;

/**
 * Bytes of log that are retained for a stopped node. The log is worth keeping while it is smaller than the snapshot
 * that would replace it, so a node never copies more than it has missed, unless the quota forces it to.
 * @param snapshotBytes the size of the store if a node needs the log; otherwise 0
 */
export function budgetBytes({ quotaBytes }: Pick<EtcdUsage, "quotaBytes">, snapshotBytes = 0): number {
  return Math.min(Math.max(baseBudgetBytes, snapshotBytes), quotaBytes / 4);
}

/**
 * Bytes that may still be appended. The other half of the quota is headroom for fragmentation, for concurrent appends,
 * and for the writes that nodes need in order to join, leave and report their progress.
 */
export function roomBytes({ quotaBytes, usedBytes, hasAlarm }: EtcdUsage): number {
  return hasAlarm ? 0 : quotaBytes / 2 - usedBytes;
}

/**
 * True if the log may be compacted to the data of one node.
 * @param setting `cluster.allow_single_copy`
 */
export function allowsSingleCopy(
  setting: boolean | null,
  { witness, singleCopyDefault }: Pick<NodeList, "witness" | "singleCopyDefault">,
): boolean {
  return setting ?? (witness !== undefined && singleCopyDefault === true);
}

/**
 * The revision up to which the log can be compacted. Within the budget, the log is retained for all storage nodes.
 * Beyond it, stopped nodes lose their part, but only as far as `copiesMin` nodes have flushed: the log is the only
 * other copy.
 * @param copiesMin default: a majority
 */
export function compactionRevision(
  replicas: readonly ReplicaPosition[],
  usage: EtcdUsage,
  snapshotBytes = 0,
  copiesMin: number = majorityOf(replicas.length),
): number {
  const positions = replicas.map(({ flushed }) => flushed).toSorted((one, other) => other - one);
  if (usage.usedBytes <= budgetBytes(usage, snapshotBytes)) return positions.at(-1) ?? 0;
  const copied = positions[copiesMin - 1] ?? 0;
  return Math.min(copied, ...replicas.flatMap(({ flushed, isRunning }) => (isRunning ? [flushed] : [])));
}
