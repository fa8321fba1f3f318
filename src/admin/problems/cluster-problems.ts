import type { ClusterStatus, NodeStatus } from "../../server/broker/mod.ts";
import type { Snapshot } from "./snapshot.ts";
import { type Finding, type ProblemRows, when } from "./definition.ts";

/** Tolerated clock offset between nodes. */
const clockSecondsMax = 1;
/** Tolerated replication lag. */
const lagEntriesMax = 10_000;
/** Number of storage nodes needed to tolerate the loss of any one node. */
const storageNodesMin = 3;
/** The part of its limit from which a log that cannot be compacted is reported. */
const logRatioMax = 0.1;

const logRemedy =
  "Start or replace the stopped storage nodes. " +
  "With `cluster.allow_single_copy`, one node continues without a time limit.";

type ClusterSnapshot = Pick<Snapshot, "cluster">;
type Find = (snapshot: ClusterSnapshot) => Finding[];

function inCluster(find: (cluster: ClusterStatus) => Finding[]): Find {
  return ({ cluster }) => (cluster === null ? [] : find(cluster));
}

/** /health may name nodes, because their names already appear in /metrics. */
function nodesWhere(applies: (node: NodeStatus) => boolean, textOf: (node: NodeStatus) => string): Find {
  return inCluster(({ nodes }) =>
    nodes.filter(applies).map((node) => ({ subject: node.name, warning: `cluster: ${node.name} ${textOf(node)}` })),
  );
}

type Name =
  | "noFaultTolerance"
  | "singlePointOfFailure"
  | "addressUnassigned"
  | "noLeader"
  | "nodeUnreachable"
  | "nodePartitioned"
  | "linkSlow"
  | "nodeDown"
  | "singleCopy"
  | "singleCopyUndecided"
  | "logFilling"
  | "logFull"
  | "nodeNotReady"
  | "nodeDraining"
  | "nodeBehind"
  | "nodeClock"
  | "nodeDrift"
  | "nodeKeysPending"
  | "nodeRefused"
  | "etcdUnhealthy"
  | "etcdRestarted"
  | "storeReplaced";

/** Problems of a cluster, as this node sees them. */
export const clusterProblems: ProblemRows<Name, ClusterSnapshot> = {
  noFaultTolerance: {
    severity: "warning",
    summary: "The cluster has too few storage nodes to survive a failure.",
    remedy: "Run at least three storage nodes.",
    alert: { forMinutes: 15 },
    find: inCluster(({ nodes }) => {
      const count = nodes.filter(({ stores }) => stores).length;
      const warning = `cluster: only ${count} of ${nodes.length} nodes are storage nodes; no fault tolerance`;
      return when(count < Math.min(storageNodesMin, nodes.length), { warning });
    }),
  },
  singlePointOfFailure: {
    severity: "warning",
    summary: "The failure of one machine would stop the cluster.",
    remedy:
      "Start or replace the machines that are down. Two storage nodes need a witness or a third node. " +
      "With a floating address, keepalived must run on both nodes, and check `/health/ready`.",
    message: (hosts) => `the cluster stops if ${hosts} fails`,
    alert: { forMinutes: 15 },
    find: inCluster(({ etcd, soleAddressHolder: holder = null }) => {
      if (etcd?.hasQuorum !== true || etcd.failuresTolerated > 0)
        return holder === null ? [] : [{ subject: holder, warning: `cluster: keepalived checks only ${holder}` }];
      const needed = etcd.members.filter(({ state }) => state === "healthy");
      const hosts = [...new Set(needed.map(({ url }) => new URL(url).hostname))].join(" or ");
      return when(needed.length > 0, { subject: hosts, warning: `cluster: stops if ${hosts} fails` });
    }),
  },
  addressUnassigned: {
    severity: "critical",
    summary: "No running node has the floating address, so devices cannot connect.",
    remedy: "Check that keepalived runs on both nodes, with the right interface, address and readiness URL.",
    alert: { forMinutes: 1 },
    find: inCluster(({ isAddressUnassigned }) =>
      when(isAddressUnassigned, { warning: "cluster: no node has the floating address" }),
    ),
  },
  noLeader: {
    severity: "critical",
    summary: "The cluster has no leader, so durable writes are rejected.",
    remedy: "Start a quorum of the etcd members. After a permanent loss, use `akasa cluster recover`.",
    alert: { name: "AkasaNoMajority", forMinutes: 1 },
    find: inCluster(({ leader }) => when(leader === null, { warning: "cluster: etcd has no leader" })),
  },
  nodeUnreachable: {
    severity: "warning",
    summary: "A cluster node is unreachable from this node.",
    remedy: "Check the network and the firewall between the nodes.",
    alert: {
      name: "AkasaNodeCutOff",
      expression: "akasa_cluster_node_running == 1 and akasa_cluster_node_reachable == 0",
      forMinutes: 1,
    },
    find: nodesWhere(
      ({ state, isReachable }) => state !== "gone" && !isReachable,
      () => "is unreachable from this node",
    ),
  },
  nodePartitioned: {
    severity: "critical",
    summary: "This node reaches no quorum, so it rejects durable writes.",
    remedy: "Check the network between the nodes, and that a majority of the storage nodes is running.",
    alert: { forMinutes: 1 },
    find: inCluster(({ isCutOff }) =>
      when(isCutOff, { warning: "cluster: this node is partitioned from the quorum; durable writes are rejected" }),
    ),
  },
  linkSlow: {
    severity: "warning",
    summary: "The link to a cluster node is slow or stalled.",
    remedy: "Check the bandwidth and the packet loss between the nodes, and the load of the other node.",
    alert: { forMinutes: 1 },
    find: nodesWhere(
      ({ isReachable, link }) => isReachable && (link?.state ?? "ok") !== "ok",
      ({ link }) => `is behind a ${link?.state} link`,
    ),
  },
  nodeDown: {
    severity: "critical",
    summary: "A cluster node is down.",
    remedy:
      "Start the node and read its log. To replace its machine, run `akasa cluster token`, and on the new machine " +
      "`akasa cluster join ADDRESS --token -`, with `--replace NODE` if the machine has another address.",
    message: (node) => `the node ${node} is not running`,
    alert: { name: "AkasaNodeGone", expression: "min by (node) (akasa_cluster_node_running) == 0", forMinutes: 1 },
    find: nodesWhere(
      ({ state }) => state !== "running",
      ({ state }) => (state === "gone" ? "is down" : `is still ${state}`),
    ),
  },
  singleCopy: {
    severity: "critical",
    summary: "The cluster has only one copy of its data. If that node's disk fails, acknowledged messages are lost.",
    remedy: "Start or replace the other storage node. Until then, take backups with `akasa backup --complete`.",
    alert: { forMinutes: 5 },
    find: inCluster(({ nodes, allowsSingleCopy }) => {
      const [only, other] = nodes.filter(({ stores, state }) => stores && state === "running");
      if (allowsSingleCopy !== true || only === undefined || other !== undefined) return [];
      return [{ subject: only.name, warning: `cluster: one copy of the data, on ${only.name}` }];
    }),
  },
  singleCopyUndecided: {
    severity: "warning",
    summary: "During a long outage of one node, the other node would stop accepting durable writes.",
    remedy:
      "Set `cluster.allow_single_copy` on both nodes, and restart them in turn: `true` continues with one copy " +
      "of the data, and `false` keeps the present behavior.",
    alert: { forMinutes: 60 },
    find: inCluster(({ isSingleCopyUndecided }) => when(isSingleCopyUndecided)),
  },
  logFull: {
    severity: "critical",
    summary: "The replicated log is full, so durable writes are rejected.",
    remedy: logRemedy,
    alert: { forMinutes: 1 },
    find: inCluster(({ spaceProblem }) => when(spaceProblem !== undefined, { warning: `cluster: ${spaceProblem}` })),
  },
  logFilling: {
    severity: "critical",
    summary: "The replicated log grows while storage nodes are down. Durable writes stop when it is full.",
    remedy: logRemedy,
    alert: { forMinutes: 1 },
    find: inCluster(({ nodes, logRatio = 0, allowsSingleCopy }) => {
      if (allowsSingleCopy === true) return [];
      const storing = nodes.filter(({ stores }) => stores);
      const down = storing.filter(({ state }) => state === "gone").length;
      const percent = Math.floor(logRatio * 100);
      const warning = `cluster: the replicated log is ${percent} % full; start or remove stopped nodes`;
      return when(logRatio >= logRatioMax && down > 0 && 2 * down >= storing.length, { warning });
    }),
  },
  nodeNotReady: {
    severity: "critical",
    summary: "This node is not ready for clients.",
    remedy: "Remove the cause that `akasa cluster status` shows.",
    alert: { forMinutes: 1 },
    find: inCluster(({ obstacle, obstacleCause, refusesLogins }) =>
      when((obstacle !== null && obstacleCause !== "draining") || refusesLogins, { subject: obstacle ?? "" }),
    ),
  },
  nodeDraining: {
    severity: "warning",
    summary: "A cluster node is draining.",
    remedy: "After the maintenance, restart the node or run `akasa cluster drain --cancel`.",
    alert: { forMinutes: 60 },
    find: nodesWhere(
      ({ isDraining }) => isDraining === true,
      () => "is draining",
    ),
  },
  nodeBehind: {
    severity: "warning",
    summary: "A cluster node has high replication lag.",
    remedy: "Check the disk, the CPU and the network of the node.",
    alert: { expression: `akasa_cluster_node_lag_entries > ${lagEntriesMax}`, forMinutes: 5 },
    find: inCluster(({ nodes }) =>
      nodes.flatMap(({ name, behind }) => when(behind > lagEntriesMax, { subject: name })),
    ),
  },
  nodeClock: {
    severity: "warning",
    summary: "The clock of a cluster node is off by more than a second.",
    remedy: "Synchronize the clocks with NTP.",
    alert: { expression: `abs(akasa_cluster_node_clock_ahead_seconds) > ${clockSecondsMax}`, forMinutes: 5 },
    find: nodesWhere(
      (node) => Math.abs(node.clockAheadSeconds ?? 0) > clockSecondsMax,
      () => "has clock skew",
    ),
  },
  nodeDrift: {
    severity: "warning",
    summary: "A cluster node has configuration drift.",
    remedy: "Correct the file or setting that `akasa cluster status` names.",
    alert: { forMinutes: 5 },
    find: inCluster(({ drift = [] }) =>
      drift.map(({ node }) => ({ subject: node, warning: `cluster: ${node} has configuration drift` })),
    ),
  },
  nodeKeysPending: {
    severity: "warning",
    summary: "The replacement of the cluster's keys is not complete, so the keys of removed machines still work.",
    remedy: "Start, upgrade or remove the machines that `akasa cluster status` names.",
    alert: { forMinutes: 15 },
    find: inCluster(({ keyReplacement }) =>
      when(Boolean(keyReplacement), { warning: "cluster: the old keys are valid until their replacement is complete" }),
    ),
  },
  nodeRefused: {
    severity: "warning",
    summary: "A machine failed to join the cluster.",
    remedy: "Remove the cause that `akasa cluster status` shows.",
    alert: { expression: "akasa_cluster_nodes_refused > 0" },
    find: inCluster(({ refused }) =>
      refused.map(({ name }) => ({
        subject: name,
        warning: `cluster: machines that could not join: ${refused.length}`,
      })),
    ),
  },
  etcdUnhealthy: {
    severity: "warning",
    summary: "An etcd member is not healthy.",
    remedy: "Find the member with `akasa cluster status`, and check its disk and its log.",
    alert: { forMinutes: 5 },
    find: inCluster(({ etcd }) => {
      const unhealthy = etcd?.members.filter(({ state }) => state !== "healthy") ?? [];
      const warning = `cluster: etcd members that are not healthy: ${unhealthy.length}`;
      return unhealthy.map(({ url }) => ({ subject: url, warning }));
    }),
  },
  etcdRestarted: {
    severity: "warning",
    summary: "The etcd member of this node exited unexpectedly.",
    remedy: "The log has the cause. Check the memory and the disk of the node.",
    alert: { name: "AkasaEtcdEnds", expression: "increase(akasa_cluster_etcd_restarts_total[15m]) > 0" },
    find: inCluster(({ etcdRestarts }) => [{ total: etcdRestarts }]),
  },
  storeReplaced: {
    severity: "warning",
    summary: "The store of this node was corrupt, and was replaced by a copy.",
    remedy: "Check the disk of the node. A restart clears this report.",
    find: inCluster(({ storeRepairs = 0 }) =>
      when(storeRepairs > 0, { warning: "store: was corrupt and has been replaced; check the disk of this node" }),
    ),
  },
};
