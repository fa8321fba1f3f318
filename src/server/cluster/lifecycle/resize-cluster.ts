// Makes the membership of a running cluster match `cluster.nodes`. Writes to etcd with the credentials of a node, so
// that a deployment tool needs no API key.
import { AkasaError, type Clock, errorDetail, holdProcess } from "../../../foundation/base/mod.ts";
import { type ClusterConfig, memberOf, nodeName } from "../../../foundation/config/mod.ts";
import type { EtcdClient } from "../etcd/etcd-client.ts";
import { clientUrlsOf, listMembers, peerUrlOf } from "../etcd/etcd-members.ts";
import { leaveCheck } from "../etcd/leave-check.ts";
import { etcdClientOf, readClusterTls } from "../node/cluster-connection.ts";
import { isLive } from "../node/incarnation.ts";
import { type ClusterState, readClusterState, replicasIn } from "../node/membership.ts";
import { addToNodeList, namesOf, removeFromNodeList } from "../node/node-list.ts";
import { retryFor } from "../node/retry.ts";

/** Options of {@link resizeCluster}. */
export interface ResizeOptions {
  readonly clock: Clock;
  /** Limit for each node that is added or removed. */
  readonly timeoutMilliseconds: number;
  readonly onChanged: (change: "added" | "removed", node: string) => void;
}

/** `notRunning`: etcd does not respond or contains no cluster, and nothing was changed. */
export type ResizeResult = { readonly ok: true } | { readonly ok: false; readonly error: "notRunning"; reason: string };

/** Long enough for a leader election and for DNS. */
const contactMilliseconds = 10_000;

/**
 * Adds the configured nodes that are not members, then removes the other members one at a time, last first. Can be
 * repeated after a failure.
 * @throws AkasaError `usage` if a change is not safe; `broker_unreachable` if a change does not complete in time
 */
export async function resizeCluster(cluster: ClusterConfig, options: ResizeOptions): Promise<ResizeResult> {
  using client = etcdClientOf(cluster, options.clock, readClusterTls(cluster));
  using _ = holdProcess();
  const { clock, onChanged, timeoutMilliseconds } = options;
  let members: readonly string[];
  try {
    members = namesOf((await retry(clock, contactMilliseconds, () => read(client, cluster))).list);
  } catch (error) {
    return { ok: false, error: "notRunning", reason: errorDetail(error) };
  }
  const wanted = cluster.nodes.map(nodeName);
  if (!wanted.some((name) => members.includes(name))) {
    throw new AkasaError("usage", `cluster.nodes contains none of the cluster's nodes: ${members.join(", ")}`);
  }
  for (const name of wanted.filter((each) => !members.includes(each))) {
    await retry(clock, timeoutMilliseconds, () => add(client, cluster, name));
    onChanged("added", name);
  }
  for (const name of members.filter((each) => !wanted.includes(each)).toReversed()) {
    await retry(clock, timeoutMilliseconds, () => remove(client, cluster, name, wanted));
    onChanged("removed", name);
  }
  // An earlier run may have been interrupted while a node was leaving.
  await retry(clock, timeoutMilliseconds, async () => checkRemovals(client, cluster, await read(client, cluster)));
  return { ok: true };
}

async function add(client: EtcdClient, cluster: ClusterConfig, name: string): Promise<void> {
  if (namesOf((await read(client, cluster)).list).includes(name)) return;
  await addToNodeList(client, name, cluster.storage_nodes);
}

/** Throws until the node has been removed and has stopped, and other nodes own its sessions. */
async function remove(
  client: EtcdClient,
  cluster: ClusterConfig,
  name: string,
  wanted: readonly string[],
): Promise<void> {
  const state = await read(client, cluster);
  if (namesOf(state.list).includes(name)) {
    await checkRemovals(client, cluster, state);
    const running = replicasIn(state).map(([node]) => state.list[node]?.name ?? "");
    if (!running.some((other) => wanted.includes(other))) {
      throw new AkasaError("usage", `no storage node in cluster.nodes is running to take over from ${name}`);
    }
    const checkQuorum = cluster.etcd.length === 0 ? await leaveCheck(client, cluster, name) : null;
    await removeFromNodeList(client, name, (storing) => {
      checkQuorum?.(running.filter((other) => other !== name && storing.includes(other)));
    });
  }
  const after = await read(client, cluster);
  await checkRemovals(client, cluster, after);
  if ([...after.slots.keys()].some((slot) => !isLive(after, slot))) {
    throw new Error(`the sessions of ${name} have no new owner yet`);
  }
}

/** Throws while a removed node is still running or still has an etcd member. */
async function checkRemovals(client: EtcdClient, cluster: ClusterConfig, { list, nodes }: ClusterState): Promise<void> {
  const peers = cluster.etcd.length === 0 ? (await listMembers(client)).map(peerUrlOf) : [];
  for (const [node, { name, hasLeft }] of list.entries()) {
    if (!hasLeft || namesOf(list).includes(name)) continue;
    if (nodes.has(node) || peers.includes(memberOf(cluster, name).peer)) {
      throw new Error(`${name} was removed, but has not finished leaving`);
    }
  }
}

async function read(client: EtcdClient, cluster: ClusterConfig): Promise<ClusterState> {
  if (cluster.etcd.length === 0) {
    const urls = clientUrlsOf(await listMembers(client));
    if (urls.length > 0) client.setUrls(urls);
  }
  const state = await readClusterState(client);
  if (state === null) throw new Error("etcd contains no cluster");
  return state;
}

/** Also retries a change that is not safe, because a node that is restarting can make it safe. */
function retry<T>(clock: Clock, milliseconds: number, attempt: () => Promise<T>): Promise<T> {
  return retryFor(clock, milliseconds, attempt).catch((error: unknown) => {
    throw error instanceof AkasaError ? error : new AkasaError("broker_unreachable", errorDetail(error));
  });
}
