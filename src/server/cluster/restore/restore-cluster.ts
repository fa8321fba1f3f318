import { rm } from "node:fs/promises";
import { join } from "node:path";
import { AkasaError, keepProcessAlive } from "../../../foundation/base/mod.ts";
import { nodeName } from "../../../foundation/config/mod.ts";
import { DiskStore, type LogPosition } from "../../../storage/store/mod.ts";
import { EtcdUnavailable } from "../etcd/etcd-client.ts";
import {
  bansKey,
  encoded,
  type EtcdRange,
  type EtcdTransaction,
  listKey,
  paddingKey,
  putOf,
  valueOf,
} from "../etcd/etcd-keys.ts";
import { type MemberOptions, probePeers } from "../etcd/member-startup.ts";
import { checkOwner, type RecoveryDependencies } from "../log/cluster-recovery.ts";
import { RecoveryEtcd } from "../log/recovery-etcd.ts";
import { etcdClientOf, ownName, readClusterTls } from "../node/cluster-connection.ts";
import type { ClusterNodeConfig } from "../node/incarnation.ts";
import { readClusterState } from "../node/membership.ts";
import { initialNodeList, type NodeList } from "../node/node-list.ts";
import { beginRestore, checkRestoreTarget, commitRestore } from "./restore-folder.ts";

/** Dependencies of {@link restoreCluster}. */
export interface RestoreDependencies<Result> extends RecoveryDependencies {
  /**
   * Creates a data directory at `folder`, with all sessions in slot 0.
   * @param scratch a path that does not exist yet, and is deleted afterwards
   */
  readonly fill: (folder: string, scratch: string) => Promise<Result>;
  /** The cluster-wide bans, in the format of a bans file. Default: none. */
  readonly bans?: string;
}

type RestoreOptions = MemberOptions & { readonly bans: string };

/** Timeout of a write to etcd. A failure discards the import, so it is generous. */
const writeMilliseconds = 30_000;

/**
 * Creates a new cluster whose data is on this node only. To the other nodes, it looks like an existing cluster with a
 * compacted log, so they join it and copy a snapshot like nodes that have lost their disks.
 * @returns this node's name and the result of `fill`
 * @throws AkasaError `usage` if the data directory or the cluster is in use; `config_invalid`, `broker_unreachable` and
 * others
 */
export async function restoreCluster<Result>(
  config: ClusterNodeConfig,
  { fill, clock, logger, bans = "" }: RestoreDependencies<Result>,
): Promise<{ readonly node: string; readonly result: Result }> {
  const { cluster, data_dir: path } = config;
  const name = await ownName(cluster);
  const storageNodes = cluster.nodes.map(nodeName).slice(0, cluster.storage_nodes);
  if (!storageNodes.includes(name)) {
    throw new AkasaError("usage", `${name} is not a storage node: restore on one of ${storageNodes.join(", ")}`);
  }
  await checkRestoreTarget(path);
  await checkOwner(path, path);
  const tls = readClusterTls(cluster);
  using client = etcdClientOf(cluster, clock, tls);
  const options = { config, name, tls, client, clock, logger, bans, isStopping: () => false };
  try {
    return { node: name, result: await keepProcessAlive(() => restore(options, fill)) };
  } catch (error) {
    if (!(error instanceof EtcdUnavailable)) throw error;
    throw new AkasaError("broker_unreachable", `etcd is unreachable or has no quorum (${error.message})`);
  }
}

async function restore<Result>(options: RestoreOptions, fill: RestoreDependencies<Result>["fill"]): Promise<Result> {
  const { config } = options;
  const isManaged = config.cluster.etcd.length === 0;
  await (isManaged ? checkPeersStopped(options) : replaceableRevision(options));
  const work = await beginRestore(config.data_dir);
  try {
    const staged = join(work, "data");
    const result = await fill(staged, join(work, "source"));
    const position = isManaged
      ? await createManagedLog({ ...options, config: { ...config, data_dir: staged } })
      : await createLog(options);
    {
      await using store = await DiskStore.open(staged);
      await store.attachTo(position);
    }
    await commitRestore(config.data_dir, staged);
    return result;
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

/** @throws AkasaError `usage` if another node responds */
async function checkPeersStopped(options: MemberOptions): Promise<void> {
  const others = options.config.cluster.nodes.map(nodeName).filter((other) => other !== options.name);
  const answers = await probePeers(options);
  const running = others.filter((_, at) => answers[at]?.kind !== "silent").join(", ");
  if (running === "") return;
  const advice = "a restore creates a new cluster; stop all nodes and give them new data directories";
  throw new AkasaError("usage", `other nodes are running (${running}): ${advice}`);
}

/** Creates an etcd cluster whose only member is this node's. The other storage nodes add theirs when they start. */
async function createManagedLog(options: RestoreOptions): Promise<LogPosition> {
  // Check again, because an import can take long.
  await checkPeersStopped(options);
  await using etcd = await RecoveryEtcd.open(options);
  await etcd.replaceMember();
  return await createLog(options);
}

/** Writes the node list of the new cluster, and returns the position at which its log starts. */
async function createLog(options: RestoreOptions): Promise<LogPosition> {
  const { config, name, client } = options;
  const write = (path: string, body: object): Promise<unknown> => client.call(path, body, writeMilliseconds);
  const revision = await replaceableRevision(options);
  // Compact before the list exists. An empty node that finds a complete log would start without copying a snapshot.
  await write("/v3/kv/txn", { success: [putOf(paddingKey, "")] });
  const { header } = (await write("/v3/kv/deleterange", { key: encoded(paddingKey) })) as EtcdRange;
  await write("/v3/kv/compaction", { revision: `${Number(header.revision) - 1}`, physical: true });
  const nodes = config.cluster.nodes.map(nodeName);
  const list: NodeList = { ...initialNodeList(nodes, config.cluster.storage_nodes), restoredOn: name };
  const compare = [{ key: encoded(listKey), target: "MOD", result: "EQUAL", mod_revision: revision }];
  const bans = { request_put: { key: encoded(bansKey), value: encoded(options.bans) } };
  const answer = (await write("/v3/kv/txn", { compare, success: [putOf(listKey, list), bans] })) as EtcdTransaction;
  if (answer.succeeded !== true) throw clusterExists();
  return { log: BigInt(list.log), position: Number(answer.header.revision) };
}

/**
 * Returns the revision of the node list, or "0" if there is none. A list may be replaced only if an earlier restore on
 * this node wrote it, and no node has started since.
 * @throws AkasaError `usage` otherwise
 */
async function replaceableRevision({ client, name }: MemberOptions): Promise<string> {
  const { kvs: [entry] = [] } = (await client.call("/v3/kv/range", { key: encoded(listKey) })) as EtcdRange;
  if (entry === undefined) return "0";
  const state = await readClusterState(client);
  const isUnused = state?.slots.size === 0 && state.nodes.size === 0;
  if (isUnused && (valueOf(entry) as NodeList).restoredOn === name) return entry.mod_revision;
  throw clusterExists();
}

function clusterExists(): AkasaError {
  const advice = "a restore needs an empty etcd, and runs on one node only";
  return new AkasaError("usage", `etcd already contains a cluster: ${advice}`);
}
