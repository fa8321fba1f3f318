import type { EtcdClient } from "./etcd-client.ts";

/** Prefix of all of Akasa's keys. */
export const keyPrefix = "akasa/";

/** A key without meaningful content; see `RaftPadding`. A restore writes and deletes it to advance the revision. */
export const paddingKey = "akasa/padding";

/** Key of the cluster's node list; see `NodeList`. */
export const listKey = "akasa/list";

/** Key of the cluster-wide bans; see `ClusterBans`. */
export const bansKey = "akasa/bans";

/** Key of the wire and log versions in use; see `ClusterVersions`. */
export const versionsKey = "akasa/versions";

/** Key of the pending order of `akasa cluster upgrade-etcd`. */
export const upgradeKey = "akasa/etcd-upgrade";

/** Key of the pending replacement of the cluster CA; see `KeyRound`. */
export const keyRoundKey = "akasa/key-round";

/** Prefixes of Akasa's other etcd keys. */
export const Prefix = {
  /** `node/<node>`: a running node, attached to its lease; see `NodeEntry`. */
  node: "akasa/node/",
  /** `busy/<node>`: exists while the event loop of a running node is late. Attached to its lease. */
  busy: "akasa/busy/",
  /** `drain/<node>`: exists from the quorum check of a drain until its end. Attached to the node's lease. */
  drain: "akasa/drain/",
  /** `place/<slot>`: the owner of a slot; see `SlotEntry`. */
  slot: "akasa/place/",
  /** `log/<node>`: the node's latest record. The revision history of these keys is the replicated log. */
  log: "akasa/log/",
  /** `position/<node>`: the node's replication progress; see `Progress`. */
  position: "akasa/position/",
  /** `part/<node>/<number>`: the parts of a record that is too large for one value. */
  part: "akasa/part/",
  /** `contender/<node>/<run>`: a process that claims a node name in use. The running node deletes the key. */
  contender: "akasa/contender/",
  /** `refused/<name> <host>`: a machine that failed to join; see `Refusal`. */
  refused: "akasa/refused/",
  /** `rebalance/order` and `rebalance/<node>`: the latest rebalance and its progress; see `ClusterRebalance`. */
  rebalance: "akasa/rebalance/",
  /** `config/head/<document>`: the current version of a replicated configuration file; see `Head`. */
  configHead: "akasa/config/head/",
} as const;

/** Encodes a key or value for etcd's JSON gateway. */
export function encoded(value: string | Uint8Array): string {
  return Buffer.from(value as string).toString("base64");
}

/** Decodes a key or value from etcd's JSON gateway. */
export function decoded(value: string | undefined): Buffer {
  return Buffer.from(value ?? "", "base64");
}

/** The range of all keys with a prefix. */
export function allWith(prefix: string): { readonly key: string; readonly range_end: string } {
  return { key: encoded(prefix), range_end: encoded(prefixEnd(prefix)) };
}

/** The first key after all keys with a prefix. */
export function prefixEnd(prefix: string): string {
  const end = Buffer.from(prefix);
  end[end.length - 1] = (end[end.length - 1] as number) + 1;
  return end.toString();
}

/** A key-value pair from the JSON gateway, which omits fields that are 0. */
export interface EtcdEntry {
  readonly key: string;
  readonly value?: string;
  readonly create_revision?: string;
  readonly mod_revision: string;
}

/** The header of every etcd response. */
export interface EtcdHeader {
  readonly cluster_id: string;
  readonly revision: string;
}

/** The response to a range request. */
export interface EtcdRange {
  readonly header: EtcdHeader;
  readonly kvs?: readonly EtcdEntry[];
}

/** The response to a transaction. */
export interface EtcdTransaction {
  readonly header: EtcdHeader;
  readonly succeeded?: boolean;
  readonly responses?: readonly { readonly response_range?: EtcdRange }[];
}

/** The node or slot number in an entry's key. */
export function numberOf(entry: EtcdEntry, prefix: string): number {
  return Number(decoded(entry.key).toString().slice(prefix.length));
}

/** Parses an entry's value as JSON. */
export function valueOf(entry: EtcdEntry): unknown {
  return JSON.parse(decoded(entry.value).toString());
}

/** A transaction operation that stores a value as JSON. */
export function putOf(key: string, value: unknown, lease = ""): { readonly request_put: object } {
  const put = { key: encoded(key), value: encoded(JSON.stringify(value)) };
  return { request_put: lease === "" ? put : { ...put, lease } };
}

/** A transaction condition: the key was last modified at this revision. With 0, the key must not exist. */
export function unchangedSince(key: string, revision: number | string): object {
  return { key: encoded(key), target: "MOD", result: "EQUAL", mod_revision: `${revision}` };
}

/** Reads a key, or a range such as {@link allWith}. @throws EtcdUnavailable, EtcdError */
export async function readKeys(client: Pick<EtcdClient, "call">, keys: string | object): Promise<readonly EtcdEntry[]> {
  const range = typeof keys === "string" ? { key: encoded(keys) } : keys;
  return ((await client.call("/v3/kv/range", range)) as EtcdRange).kvs ?? [];
}

/** Applies the operations atomically. Returns false if a condition fails. @throws EtcdUnavailable, EtcdError */
export async function transact(client: EtcdClient, success: readonly object[], compare?: object[]): Promise<boolean> {
  return ((await client.call("/v3/kv/txn", { compare, success })) as EtcdTransaction).succeeded === true;
}
