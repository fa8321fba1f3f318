import { AkasaError } from "../../../foundation/base/mod.ts";
import { nodeName } from "../../../foundation/config/mod.ts";
import type { Broker, ClusterStatus } from "../../../server/broker/mod.ts";
import { type JoinRequest, sharePorts } from "./join-protocol.ts";

/** What a join does to the cluster. */
export interface JoinPlan {
  /** Empty if the machine takes the place of a dead node at the same address, or repeats its join. */
  readonly changes: readonly Parameters<Broker["changeCluster"]>[0][];
  /** The nodes afterwards, storage nodes first. */
  readonly nodes: readonly string[];
}

/** @throws AkasaError `usage` if the node would displace a running node, or could not start */
export function planJoin(
  { nodes, etcd }: Pick<ClusterStatus, "nodes" | "etcd">,
  { node, replaces, isWitness }: Pick<JoinRequest, "node" | "replaces" | "isWitness">,
): JoinPlan {
  // A witness is an etcd member without being a node. A learner does not count towards the quorum.
  const voters = (etcd?.members ?? []).filter(({ state }) => state !== "learner");
  const down = voters.filter(({ state }) => state === "down").map(({ url }) => nodeOfMember(url));
  const running = [
    ...nodes.filter(({ state }) => state !== "gone").map(({ name }) => name),
    ...voters.filter(({ state }) => state !== "down").map(({ url }) => nodeOfMember(url)),
  ];
  const listed = nodes.toSorted((one, other) => Number(other.stores) - Number(one.stores)).map(({ name }) => name);
  const all = [...new Set([...listed, ...running, ...down])];
  const alive = running.find((name) => name === node || name === replaces);
  if (alive !== undefined) throw usage(`${alive} is running; only a node that is down can be replaced`);
  const near = all.find((name) => name !== replaces && sharePorts(node, name));
  if (near !== undefined) throw usage(`${node} and ${near} are too close: a node uses four consecutive ports`);
  const blocking = down.find((name) => name !== node && name !== replaces);
  if (blocking !== undefined && !all.includes(node) && !down.includes(replaces ?? ""))
    throw usage(`${blocking} is down: start it first or, if it is permanently lost, add --replace ${blocking}`);
  if (all.includes(node) && listed.includes(node) === isWitness)
    throw usage(
      `${node} is ${isWitness ? "not a" : "a"} witness; to change that, run akasa cluster leave ${node} first`,
    );
  const witness = all.find((name) => !listed.includes(name) && name !== node && name !== replaces);
  if (isWitness && witness !== undefined) throw usage(`the cluster already has the witness ${witness}`);
  const removed = all.filter((name) => name === replaces && name !== node);
  const added = isWitness || listed.includes(node) ? [] : [node];
  return {
    changes: [
      ...removed.map((name) => ({ kind: "leave", node: name }) as const),
      ...added.map((name) => ({ kind: "join", node: name }) as const),
      ...(isWitness && !all.includes(node) ? [{ kind: "join", node, isWitness } as const] : []),
    ],
    nodes: [...listed.filter((name) => !removed.includes(name)), ...added],
  };
}

/** False if the machine joins as a stateless node. @param storageNodes `cluster.storage_nodes` */
export function hasEtcdMember(
  nodes: ClusterStatus["nodes"],
  { node, replaces, isWitness }: Pick<JoinRequest, "node" | "replaces" | "isWitness">,
  storageNodes: number,
): boolean {
  const staying = nodes.filter(({ name, stores }) => stores && name !== replaces);
  return isWitness || (nodes.find(({ name }) => name === node)?.stores ?? staying.length < storageNodes);
}

/** The client port of a member follows the port of its node. */
function nodeOfMember(url: string): string {
  const { hostname, port } = new URL(url);
  return nodeName(`${hostname}:${Number(port) - 1}`);
}

function usage(message: string): AkasaError {
  return new AkasaError("usage", message);
}
