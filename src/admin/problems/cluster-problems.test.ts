import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterStatus } from "../../server/broker/mod.ts";
import { clusterProblems } from "./cluster-problems.ts";

function clusterWarnings(cluster: ClusterStatus): string[] {
  return Object.values(clusterProblems).flatMap(({ find }) =>
    find({ cluster }, 0).flatMap(({ warning }) => warning ?? []),
  );
}

test("/health names the nodes with which something is wrong, and no machines that are none", () => {
  const node = {
    sessionsOf: [],
    shards: 0,
    behind: 0,
    clients: 0,
    version: "1.2.3",
    isReachable: true,
    clockAheadSeconds: 0,
  };
  const running = { ...node, name: "a", state: "running", stores: true } as const;
  const well = {
    node: "a",
    obstacle: null,
    obstacleCause: null,
    leader: "http://a:2379",
    etcdRestarts: 0,
    nodes: [running],
    refused: [],
  };
  assert.deepEqual(clusterWarnings(well), []);
  const nodes = [
    running,
    { ...running, name: "b", isReachable: false },
    { ...node, name: "c", state: "gone", isReachable: false, stores: false },
  ] as const;
  const refused = [{ name: "d", host: "d", reason: "its clock is wrong", time: 0 }];
  assert.deepEqual(clusterWarnings({ ...well, leader: null, nodes, refused }), [
    "cluster: only 2 of 3 nodes are storage nodes; no fault tolerance",
    "cluster: etcd has no leader",
    "cluster: b is unreachable from this node",
    "cluster: c is down",
    "cluster: machines that could not join: 1",
  ]);
});

test("a growing log is reported only while too few storage nodes run to compact it", () => {
  const counts = { sessionsOf: [], shards: 0, behind: 0, clients: 0, clockAheadSeconds: 0 };
  const up = { ...counts, name: "a", version: "1", isReachable: true, state: "running", stores: true } as const;
  const down = { ...up, name: "b", state: "gone" } as const;
  const status = { node: "a", obstacle: null, obstacleCause: null, leader: "a", etcdRestarts: 0, refused: [] };
  const warningOf = (logRatio: number, ...nodes: ClusterStatus["nodes"]): string | undefined =>
    clusterWarnings({ ...status, nodes, logRatio }).find((warning) => warning.includes("log"));
  assert.equal(warningOf(0.1, up, down), "cluster: the replicated log is 10 % full; start or remove stopped nodes");
  assert.equal(warningOf(0.09, up, down), undefined);
  assert.equal(warningOf(0.5, up, up, down), undefined);
});
