import { randomToken, AkasaError } from "../../../foundation/base/mod.ts";
import type { EtcdClient } from "../etcd/etcd-client.ts";
import {
  allWith,
  encoded,
  type EtcdTransaction,
  listKey,
  numberOf,
  Prefix,
  putOf,
  readKeys,
  transact,
  unchangedSince,
  valueOf,
} from "../etcd/etcd-keys.ts";

/** A node of the cluster, running or not. Its index in the node list identifies it in etcd. */
export interface ListedNode {
  /** The node's peer address. */
  readonly name: string;
  /**
   * True if the node was removed. Another node holds its sessions, and the next node that is added reuses its index.
   */
  readonly hasLeft: boolean;
  /** True for a stateless node. Default: a storage node. */
  readonly servesOnly?: boolean;
}

/** The latest `akasa cluster recover` in the history of a cluster. */
export interface Recovery {
  /** The logs of the earlier clusters, oldest first. Their count is the number of the recovery. */
  readonly replaces: readonly string[];
  /** The surviving node. */
  readonly node: string;
  /** Milliseconds since 1970. */
  readonly time: number;
  /** The machines of the earlier clusters that have not run in this cluster yet. */
  readonly lost: readonly string[];
}

/** The cluster's identity and its nodes, stored as one etcd value. */
export interface NodeList {
  /** The log ID, a 64-bit integer. */
  readonly log: string;
  readonly nodes: readonly ListedNode[];
  /** The home node of each slot; see `SlotHomes`. Default: each slot is the index of its node. */
  readonly homes?: readonly (number | null)[];
  /** True if all of the cluster's data has passed through its log. Absent after a restore or a recovery. */
  readonly beganEmpty?: boolean;
  /** A machine that runs only an etcd member. It has no index, slots or links, so it is not among the nodes. */
  readonly witness?: { readonly name: string; readonly etcdVersions: readonly string[] } | undefined;
  /**
   * The default of `cluster.allow_single_copy` while there is a witness. The first witness sets it, so a cluster that
   * got its witness from 0.5.0 keeps two copies.
   */
  readonly singleCopyDefault?: boolean | undefined;
  /** Former witnesses, which must not add themselves again. Default: none. */
  readonly removedWitnesses?: readonly string[] | undefined;
  /** A witness that was admitted, and has not started yet. */
  readonly admittedWitness?: string | undefined;
  /** Present if the cluster was created by a recovery. */
  readonly recovery?: Recovery | undefined;
  /** Present if a newer recovery has replaced this cluster. All nodes have then been removed. */
  readonly supersededBy?: Recovery | undefined;
  /** The node that had the data, if the cluster was created by a restore. */
  readonly restoredOn?: string;
}

/** Maximum length of the node list, including removed nodes whose indexes have not been reused. */
export const nodesMax = 32;

/** A new node list, with further operations for the same transaction. */
interface Change {
  readonly list: NodeList;
  readonly also?: readonly object[];
}

/**
 * Returns the node list, and creates it from `names` if etcd has none.
 * @param stores the number of storage nodes, taken from the start of `names`
 * @throws EtcdUnavailable, EtcdError
 */
export function ensureNodeList(client: EtcdClient, names: readonly string[], stores: number): Promise<NodeList> {
  const list = { ...initialNodeList(names, stores), beganEmpty: true };
  return changeNodeList(client, (before) => (before === null ? { list } : null));
}

/** The node list of a new cluster, whose first `stores` nodes are storage nodes. */
export function initialNodeList(names: readonly string[], stores: number): NodeList {
  const nodes = names.map((name, number) => ({ name, hasLeft: false, servesOnly: number >= stores }));
  return { log: `${newLogId()}`, nodes };
}

/**
 * Adds a node to the cluster, which allows it to start.
 * @param stores the node becomes a storage node if the cluster has fewer storage nodes than this
 * @throws AkasaError `usage`; EtcdUnavailable, EtcdError
 */
export async function addToNodeList(client: EtcdClient, name: string, stores: number): Promise<NodeList> {
  const running = new Set((await readKeys(client, allWith(Prefix.node))).map((entry) => numberOf(entry, Prefix.node)));
  return changeNodeList(client, (before) => {
    const { nodes, ...rest } = known(before);
    if (nodes.some((node) => node.name === name && !node.hasLeft)) throw usage(`${name} is already in the cluster`);
    if (rest.witness?.name === name) throw usage(`${name} is the witness of the cluster`);
    // A removed node keeps its index until it has stopped.
    const free = nodes.map(({ hasLeft }, number) => hasLeft && !running.has(number));
    const own = free.findIndex((isFree, number) => isFree && nodes[number]?.name === name);
    const number = own >= 0 ? own : free.includes(true) ? free.indexOf(true) : nodes.length;
    if (number === nodesMax) throw usage(`a cluster has at most ${nodesMax} nodes`);
    const servesOnly = storageNodeNames(nodes).length >= stores;
    const list = { ...rest, nodes: nodes.toSpliced(number, 1, { name, hasLeft: false, servesOnly }) };
    return { list, also: [putOf(`${Prefix.position}${number}`, { flushed: 0, behind: 0, clients: 0, isNew: true })] };
  });
}

/**
 * Allows a witness to add itself when it starts, even if it was removed before.
 * @throws AkasaError `usage`; EtcdUnavailable, EtcdError
 */
export function admitWitness(client: EtcdClient, name: string): Promise<NodeList> {
  return changeNodeList(client, (before) => {
    const list = known(before);
    const removedWitnesses = list.removedWitnesses?.filter((each) => each !== name);
    return { list: { ...list, removedWitnesses, admittedWitness: name } };
  });
}

/**
 * Removes a node from the cluster. If the node is running, it notices the removal and shuts down.
 * @param check throws to veto the removal. It receives the storage nodes, and runs again after a concurrent change.
 * @param also further operations for the same transaction
 * @throws AkasaError `usage`; EtcdUnavailable, EtcdError
 */
export function removeFromNodeList(
  client: EtcdClient,
  name: string,
  check: (storing: readonly string[]) => void,
  also: readonly object[] = [],
): Promise<NodeList> {
  return changeNodeList(client, (before) => {
    const { nodes, ...rest } = known(before);
    if ((rest.witness?.name ?? rest.admittedWitness) === name && !namesOf(nodes).includes(name)) {
      check(storageNodeNames(nodes));
      const removedWitnesses = [...(rest.removedWitnesses ?? []), name];
      return {
        list: {
          ...rest,
          nodes,
          removedWitnesses,
          witness: undefined,
          admittedWitness: undefined,
          singleCopyDefault: rest.singleCopyDefault ?? (rest.witness && false),
        },
        also,
      };
    }
    const number = nodes.findIndex((node) => node.name === name && !node.hasLeft);
    if (number < 0) throw usage(`${name} is not in the cluster, whose nodes are ${namesOf(nodes).join(", ")}`);
    if (storageNodeNames(nodes).every((each) => each === name)) {
      throw usage(`${name} is the only storage node: no other node could take over its sessions`);
    }
    check(storageNodeNames(nodes));
    const admittedWitness = rest.admittedWitness === name ? undefined : rest.admittedWitness;
    const list = {
      ...rest,
      admittedWitness,
      nodes: nodes.map((node, at) => (at === number ? { ...node, hasLeft: true } : node)),
    };
    // The node no longer blocks log compaction.
    return { list, also: [...also, { request_delete_range: { key: encoded(`${Prefix.position}${number}`) } }] };
  });
}

/**
 * Resets a stopped cluster to a new node list. Returns the position at which the new log starts.
 * @throws EtcdUnavailable, EtcdError
 */
export async function replaceNodeList(client: EtcdClient, list: NodeList): Promise<number> {
  const outdated = [Prefix.node, Prefix.slot, Prefix.position, Prefix.refused].map(allWith);
  const success = [putOf(listKey, list), ...outdated.map((range) => ({ request_delete_range: range }))];
  const { header } = (await client.call("/v3/kv/txn", { success })) as EtcdTransaction;
  return Number(header.revision);
}

/** Names of the nodes that have not been removed. */
export function namesOf(nodes: readonly ListedNode[]): string[] {
  return nodes.flatMap(({ name, hasLeft }) => (hasLeft ? [] : [name]));
}

/** The name of the node with this index, for logs. */
export function nameAt(nodes: readonly ListedNode[], index: number): string {
  return nodes[index]?.name ?? `${index}`;
}

/** Names of the storage nodes that have not been removed. */
export function storageNodeNames(nodes: readonly ListedNode[]): string[] {
  return namesOf(nodes.filter(({ servesOnly }) => servesOnly !== true));
}

/** A random ID for a new log. etcd's cluster ID would not do, because the same addresses produce the same ID again. */
export function newLogId(): bigint {
  return Buffer.from(randomToken(), "base64url").readBigUInt64BE();
}

/** Updates the node list by compare-and-swap. @param decide returns null to leave the list unchanged */
export async function changeNodeList(
  client: EtcdClient,
  decide: (before: NodeList | null) => Change | null,
): Promise<NodeList> {
  let wanted = "";
  for (;;) {
    const [found] = await readKeys(client, listKey);
    const before = found === undefined ? null : (valueOf(found) as NodeList);
    // The write succeeded, but its response was lost and the retry on another member failed the comparison.
    if (before !== null && JSON.stringify(before) === wanted) return before;
    const next = decide(before);
    if (next === null) return before as NodeList;
    const compare = [unchangedSince(listKey, found?.mod_revision ?? 0)];
    const success = [putOf(listKey, next.list), ...(next.also ?? [])];
    // Otherwise the list was changed concurrently.
    if (await transact(client, success, compare)) return next.list;
    wanted = JSON.stringify(next.list);
  }
}

function known(list: NodeList | null): NodeList {
  if (list === null) throw usage("etcd contains no cluster");
  return list;
}

function usage(message: string): AkasaError {
  return new AkasaError("usage", message);
}
