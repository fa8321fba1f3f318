import { readdir, stat, utimes } from "node:fs/promises";
import { join } from "node:path";
import {
  AkasaError,
  type Clock,
  errorDetail,
  type Logger,
  pause,
  withoutSystemEntries,
  holdProcess,
} from "../../../foundation/base/mod.ts";
import { saveDocuments } from "../configuration/document-store.ts";
import { type ClusterState, readClusterState } from "../node/membership.ts";
import type { EtcdClient } from "../etcd/etcd-client.ts";
import { namesOf, newLogId, type Recovery, replaceNodeList, storageNodeNames } from "../node/node-list.ts";
import { homesOf } from "../node/slot-homes.ts";
import { changeSharedBans } from "../node/cluster-bans.ts";
import { textKey } from "../etcd/text-key.ts";
import { bansKey, keyRoundKey, transact } from "../etcd/etcd-keys.ts";
import { KeyFiles } from "../keys/key-files.ts";
import { newKeyRound } from "../keys/key-round.ts";
import { withKnownNodes } from "../node/known-nodes.ts";
import { readLineage, saveLineage } from "../node/recovery-watch.ts";
import type { MemberOptions } from "../etcd/member-startup.ts";
import { hasPartialSnapshot } from "./catch-up.ts";
import { NodeLog } from "./node-log.ts";
import { ReplicatedWriter } from "./replicated-writer.ts";
import { nodeName, usesClusterCa } from "../../../foundation/config/mod.ts";
import {
  formatFile,
  isDataFolder,
  DiskStore,
  type LogPosition,
  noEntries,
  StoreWriter,
  skipFlowNumbers,
} from "../../../storage/store/mod.ts";
import { etcdClientOf, ownName, readClusterTls } from "../node/cluster-connection.ts";
import type { ClusterNodeConfig } from "../node/incarnation.ts";
import { membersFolder } from "../etcd/member-config.ts";
import { checkAlone, RecoveryEtcd } from "./recovery-etcd.ts";
import { pollMilliseconds } from "../poll-intervals.ts";

/** Describes the data from which a cluster would be recovered. */
export interface RecoveryReport {
  /** The surviving node. */
  readonly node: string;
  /** Nodes that the recovery removes from the cluster. */
  readonly lost: readonly string[];
  readonly sessions: number;
  readonly queuedMessages: number;
  readonly retainedMessages: number;
  /** Time of the last write to the data, in milliseconds since 1970. */
  readonly changedAt: number;
  /** True if etcd still has this cluster's log. Records that the node has not applied yet are then recovered too. */
  readonly hasLog: boolean;
  /** True if that log was compacted while the node was down, so that only other nodes have the newer data. */
  readonly isOutdated: boolean;
}

/** Dependencies of {@link recoverFromNode}. */
export interface RecoveryDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Summary of a data directory. */
interface FolderSummary extends Pick<RecoveryReport, "sessions" | "queuedMessages" | "retainedMessages" | "changedAt"> {
  readonly position: LogPosition;
  /** Upper bound (exclusive) of the slots that occur in the data. */
  readonly slots: number;
}

/** Margin beyond the lease duration for a restarted etcd to expire the leases of dead nodes. */
const leaseMarginMilliseconds = 10_000;

/**
 * Disaster recovery: rebuilds a cluster from one surviving node after etcd has permanently lost its quorum. The node
 * must be stopped. An external etcd must be empty or have been restarted with `--force-new-cluster`.
 * @param confirm gets the surviving state. Nothing is changed unless it returns true.
 * @returns the report, or null if it was not confirmed
 * @throws AkasaError `config_invalid` if the data does not belong to this cluster; `usage` if other nodes are running
 * or another user owns the data; `broker_unreachable` if etcd does not respond; `store_locked` and others
 */
export async function recoverFromNode(
  config: ClusterNodeConfig,
  dependencies: RecoveryDependencies,
  confirm: (report: RecoveryReport) => boolean,
): Promise<RecoveryReport | null> {
  using _alive = holdProcess();
  const { cluster, data_dir: path } = config;
  const node = await ownName(cluster);
  await checkOwner(path);
  const { position, slots, ...counts } = await readFolder(path, dependencies);
  if (usesClusterCa(config)) new KeyFiles(config).finishInstall();
  const tls = readClusterTls(cluster);
  const client = etcdClientOf(cluster, dependencies.clock, tls);
  const options = { ...dependencies, config, name: node, tls, client, isStopping: () => false };
  await using etcd = cluster.etcd.length === 0 ? await RecoveryEtcd.open(options) : null;
  // The client closes first, because etcd waits for open connections when it stops.
  using _ = client;
  // An inspection must not count as a write.
  await restoreTimes(path, counts.changedAt);
  const hasState = (await etcd?.inspectOld()) ?? true;
  const state = hasState ? await stateWithoutNodes(client, config, dependencies.clock) : null;
  if (etcd !== null) await checkAlone(options, storageNodeNames(state?.list ?? []));
  if (state !== null && state.log !== position.log && state.slots.size > 0) {
    throw new AkasaError(
      "config_invalid",
      "cluster.etcd: contains a different cluster; expected the cluster of this data directory, or an empty etcd",
    );
  }
  const names = state === null ? cluster.nodes.map(nodeName) : namesOf(state.list);
  const hasLog = state?.log === position.log;
  const log = new NodeLog({ client, node: 0, clock: dependencies.clock });
  const isOutdated = hasLog && !(await log.retainsAfter(position.position));
  log.close();
  const report = { ...counts, node, lost: names.filter((name) => name !== node), hasLog, isOutdated };
  if (!confirm(report)) return null;

  if (report.hasLog) await replayLog(options, position.log);
  const bans = report.hasLog ? ((await textKey(client, bansKey).read()).text ?? "") : "";
  const writeDocuments = report.hasLog ? await saveDocuments(client) : null;
  const hasKeyRound = report.hasLog && ((await textKey(client, keyRoundKey).read()).text ?? "null") !== "null";
  const recovery = await nextRecovery(options, state, position.log);
  await etcd?.replaceMember();
  if (hasKeyRound) await transact(client, [newKeyRound()]);
  await writeDocuments?.();
  if (bans !== "") await changeSharedBans(client, () => bans);
  await startNewLog(options, state, slots, recovery);
  return report;
}

/** The new recovery is newer than every recovery that this machine knows, including one that has rejected it. */
async function nextRecovery(options: MemberOptions, state: ClusterState | null, log: bigint): Promise<Recovery> {
  const { config, name: node, clock } = options;
  const saved = await readLineage(options);
  const earlier = [state?.recovery, saved?.recovery, saved?.supersededBy].filter((each) => each !== undefined);
  const machines = new Set([
    ...(state === null ? (await withKnownNodes(config)).cluster.nodes.map(nodeName) : namesOf(state.list)),
    ...(state?.witness === undefined ? [] : [state.witness.name]),
    ...earlier.flatMap((each) => [each.node, ...each.lost]),
  ]);
  machines.delete(node);
  const replaces = new Set([...earlier.flatMap((each) => each.replaces), `${log}`]);
  return { replaces: [...replaces], node, time: clock.wallTime(), lost: [...machines] };
}

/** Makes this node the only node of the cluster. Afterwards it can be started, and other nodes can join. */
async function startNewLog(
  options: MemberOptions,
  state: ClusterState | null,
  slots: number,
  recovery: Recovery,
): Promise<void> {
  const { config, client, name: own } = options;
  const log = newLogId();
  const names = state?.list.map(({ name }) => name) ?? config.cluster.nodes.map(nodeName);
  if (!names.includes(own)) names.push(own);
  const nodes = names.map((name) => ({ name, hasLeft: name !== own }));
  // Every slot in the data must exist, so that this node takes over its sessions.
  const known = state?.homes ?? homesOf({ nodes });
  const homes = Array.from({ length: Math.max(known.length, slots) }, (_, slot) => known[slot] ?? null);
  const singleCopyDefault = state?.singleCopyDefault ?? (state?.witness === undefined ? undefined : false);
  const position = await replaceNodeList(client, {
    log: `${log}`,
    nodes,
    homes,
    singleCopyDefault,
    removedWitnesses: [...(state?.removedWitnesses ?? []), ...(state?.witness ? [state.witness.name] : [])],
    recovery,
  });
  const oldTls = [...((await readLineage(options))?.oldTls ?? []), options.tls].filter((tls) => tls !== null);
  if (config.cluster.etcd.length === 0) await saveLineage(options, { log: `${log}`, recovery, oldTls });
  await using store = await DiskStore.open(config.data_dir);
  // The lost part of the log may have reserved numbers that flows have used.
  await skipFlowNumbers(store.database);
  await store.moveTo({ log, position });
}

/** Applies the log records that the database lacks. */
async function replayLog({ config, client, clock, logger }: MemberOptions, logId: bigint): Promise<void> {
  const log = new NodeLog({ client, node: 0, clock });
  const store = await DiskStore.open(config.data_dir);
  const replica = new StoreWriter(store, { storeBytesMax: config.max_store_bytes }, { pace: clock, logger });
  const writer = await ReplicatedWriter.openPassive({ log, logId, replica, clock, logger }, config.data_dir);
  try {
    await writer.follow((reason) => {
      logger.warn("the log cannot be replayed; recovering from the local database only", { reason });
    });
  } catch {
    // Logged above. The database is still consistent.
  } finally {
    await writer.close();
  }
}

/** @throws AkasaError `config_invalid`, `store_locked` and others */
async function readFolder(path: string, { clock, logger }: RecoveryDependencies): Promise<FolderSummary> {
  if (!(await isDataFolder(path))) throw new AkasaError("config_invalid", `data_dir: ${path} contains no broker data`);
  const changedAt = await lastChange(path);
  const store = await DiskStore.open(path);
  const replica = new StoreWriter(store, { storeBytesMax: Infinity }, { pace: clock, logger });
  try {
    const position = await store.position();
    if (position === null) throw new AkasaError("config_invalid", `data_dir: ${path} contains no cluster data`);
    if (await hasPartialSnapshot(store)) {
      const advice = "recover from another storage node";
      throw new AkasaError("config_invalid", `data_dir: ${path} contains only a part of a snapshot; ${advice}`);
    }
    const sessions = new Set<number>();
    let [queuedMessages, retainedMessages, slots] = [0, 0, 1];
    const noteSlot = (slot: number | null): void => {
      slots = Math.max(slots, (slot ?? 0) + 1);
    };
    await replica.scan(
      {
        ...noEntries,
        ofSession: (session) => void sessions.add(session),
        queue: ({ messages }) => void (queuedMessages += messages),
        retained: () => void retainedMessages++,
        forwarded: ({ shardIndex }) => noteSlot(shardIndex),
        delayed: (shardIndex) => noteSlot(shardIndex),
      },
      () => {},
    );
    await replica.presences((_, slot) => noteSlot(slot));
    return { position, slots, sessions: sessions.size, queuedMessages, retainedMessages, changedAt };
  } finally {
    await replica.close();
    await restoreTimes(path, changedAt);
  }
}

async function lastChange(path: string): Promise<number> {
  const times = await Promise.all((await entriesOf(path)).map(async (entry) => (await stat(entry)).mtimeMs));
  return Math.max(0, ...times);
}

/**
 * Restores modification times. Opening the store touches its files, but a later inspection must still show the broker's
 * last write.
 */
async function restoreTimes(path: string, changedAt: number): Promise<void> {
  for (const entry of await entriesOf(path)) {
    if ((await stat(entry)).mtimeMs <= changedAt) continue;
    await utimes(entry, changedAt / 1000, changedAt / 1000).catch(() => {
      // Only the owner can set a file's times, but other users may inspect the data too.
    });
  }
}

async function entriesOf(path: string): Promise<string[]> {
  const entries: string[] = [];
  // Listing a file fails, so a file has no entries.
  for (const name of withoutSystemEntries(await readdir(path).catch(() => []))) {
    // Skip etcd's files: etcd writes even while no message is stored.
    if (name !== membersFolder) entries.push(join(path, name), ...(await entriesOf(join(path, name))));
  }
  return entries;
}

/**
 * Waits until all node leases have expired, then returns the cluster state, or null if etcd is empty.
 * @throws AkasaError `usage`, `broker_unreachable`
 */
async function stateWithoutNodes(
  client: EtcdClient,
  { cluster }: ClusterNodeConfig,
  clock: Clock,
): Promise<ClusterState | null> {
  const until = clock.now() + cluster.lease_seconds * 1000 + leaseMarginMilliseconds;
  for (;;) {
    const state = await readClusterState(client).catch((error: unknown) => {
      const reason = errorDetail(error);
      const advice = "first start etcd on this machine, with --force-new-cluster if its data survived";
      throw new AkasaError("broker_unreachable", `etcd is unreachable or has no quorum (${reason}): ${advice}`);
    });
    const running = [...(state?.nodes.keys() ?? [])].map((node) => state?.list[node]?.name).join(", ");
    if (running === "") return state;
    if (clock.now() > until)
      throw new AkasaError("usage", `nothing to recover: ${running} is still running; see akasa cluster leave`);
    await pause(clock, pollMilliseconds.normal);
  }
}

/**
 * Refuses to run as root on another user's data, because the service could not open files that root creates.
 * @param file the file whose owner counts
 */
export async function checkOwner(path: string, file: string = join(path, formatFile)): Promise<void> {
  const owner = await stat(file).then(
    ({ uid }) => uid,
    () => 0,
  );
  if (owner === 0 || process.geteuid?.() !== 0) return;
  const advice = "run this command as that user, for example with runuser -u akasa --";
  throw new AkasaError(
    "usage",
    `${path}: owned by user ${owner}, who could not open files that root creates: ${advice}`,
  );
}
