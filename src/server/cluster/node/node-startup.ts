import { AkasaError, type Clock, type Logger, pause, keepProcessAlive } from "../../../foundation/base/mod.ts";
import { memberOf, nodeName, usesClusterCa } from "../../../foundation/config/mod.ts";
import type { ClusterStatus } from "../../shard/mod.ts";
import { ManagedEtcd } from "../etcd/managed-etcd.ts";
import { memberFolders } from "../etcd/member-config.ts";
import type { MemberOptions } from "../etcd/member-startup.ts";
import { KeyFiles } from "../keys/key-files.ts";
import { KeyReplacement } from "../keys/key-replacement.ts";
import { KeyStep } from "../keys/key-round.ts";
import type { NodeTls } from "../peer/node-tls.ts";
import { pollMilliseconds } from "../poll-intervals.ts";
import { checkCertifiedAddress } from "./changed-address.ts";
import { RecoveryWatch } from "./recovery-watch.ts";
import { clientAddresses } from "../lifecycle/client-addresses.ts";
import { isNewlyRestored } from "../restore/restore-folder.ts";
import { awaitRestoredMajority, checkNoOtherCluster } from "../restore/restored-startup.ts";
import { CertificateRenewal } from "./certificate-renewal.ts";
import { addressOf, etcdClientOf, listedAs, ownName, readClusterTls } from "./cluster-connection.ts";
import type { ClusterNodeConfig, IncarnationOptions } from "./incarnation.ts";
import { JoinStatus, JoinSteps, type Obstacle } from "./join-status.ts";
import { withKnownNodes } from "./known-nodes.ts";
import { localNodeInfo } from "./node-info.ts";
import { reportRefusal } from "./refusal.ts";
import { retryUntilAvailable } from "./retry.ts";
import type { WantedShards } from "./slot-homes.ts";

/** Dependencies of a cluster node. */
export interface ClusterDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly shards: WantedShards;
  /** Called before the node starts to join, with a function that returns its status until it has started. */
  readonly onJoining?: ((status: () => ClusterStatus) => Promise<void>) | undefined;
}

/** A node that is connected to etcd and has found its entry in the node list. */
export interface ConnectedNode {
  readonly options: Omit<IncarnationOptions, "onGone" | "onEvicted" | "health">;
  /** Null if the cluster uses an external etcd. */
  readonly etcd: ManagedEtcd | null;
  readonly steps: JoinSteps;
  /** Null if an operator deploys the certificates. */
  readonly keys: KeyReplacement | null;
  /** Null if the cluster uses an external etcd. */
  readonly recoveries: RecoveryWatch | null;
}

/** Interval between two checks of the certificate files and for a key replacement. */
const keyCheckMilliseconds = 2000;

/**
 * Starts the local etcd member, if any, finds this node in the node list and calls `join`. Waits while etcd is
 * unavailable. If any step fails, publishes the reason and leaves nothing running.
 * @throws AkasaError `config_invalid`, `address_in_use`, `store_damaged` and others
 */
export async function connectNode<Node>(
  given: ClusterNodeConfig,
  { clock, logger, shards, onJoining }: ClusterDependencies,
  join: (connected: ConnectedNode) => Promise<Node>,
): Promise<Node> {
  const isRestored = isNewlyRestored(given.data_dir);
  const config = isRestored ? given : await withKnownNodes(given);
  const { cluster } = config;
  if (usesClusterCa(config)) new KeyFiles(config).finishInstall();
  const tls = readClusterTls(cluster);
  const name = await ownName(cluster);
  if (tls !== null && usesClusterCa(config)) checkCertifiedAddress(tls, addressOf(name).host);
  const about = { ...localNodeInfo(clock), clientAddresses: clientAddresses(config, name) };
  const { bind_address: address } = cluster;
  const client = etcdClientOf(cluster, clock, tls);
  if (address !== null && cluster.etcd.length === 0) client.direct = { url: memberOf(cluster, name).client, address };
  const steps = new JoinSteps();
  const onWait = (step: Obstacle): Disposable => steps.begin(step);
  let recoveries = null as RecoveryWatch | null;
  const isStopping = (): boolean => Boolean(recoveries?.rejection);
  const common = { name, about, client, clock, logger, onWait, isStopping };
  using status = onJoining === undefined ? null : new JoinStatus(name, steps, common);
  if (status !== null) await onJoining?.(() => status.cluster);
  let keys: KeyReplacement | null = null;
  if (tls !== null) void maintainKeys({ ...common, config, tls }, () => keys);
  let etcd: ManagedEtcd | null = null;
  try {
    return await keepProcessAlive(async () => {
      const member = { ...common, config, tls };
      if (isRestored) await checkNoOtherCluster(member);
      if (cluster.etcd.length === 0) {
        recoveries = await RecoveryWatch.start(member);
        const { rejection, lost } = recoveries;
        if (rejection !== null) throw rejection;
        const nodes = cluster.nodes.filter((each) => nodeName(each) === name || !lost.includes(nodeName(each)));
        etcd = await ManagedEtcd.start({ ...member, config: { ...config, cluster: { ...cluster, nodes } } });
      }
      if (isRestored) await awaitRestoredMajority(member);
      const { index, servesOnly, unlisted } = await retryUntilAvailable(common, () =>
        listedAs(name, client, given.cluster),
      );
      if (unlisted.length > 0) {
        const message =
          "cluster.nodes lists nodes that are not in the cluster; delete the entries, or run akasa cluster join";
        logger.warn(message, { others: unlisted.join(" ") });
      }
      if (servesOnly) logger.info("running as a stateless node");
      await etcd?.settle();
      if (!servesOnly) await recoveries?.noteJoined();
      if (etcd !== null && tls !== null && usesClusterCa(config)) keys = new KeyReplacement({ ...member, tls, etcd });
      await keys?.refresh().catch(() => null);
      const etcdVersions = (await etcd?.installedVersions()) ?? [];
      const options = { ...member, about: { ...about, etcdVersions }, index, servesOnly, shards };
      return join({ options, etcd, steps, keys, recoveries });
    });
  } catch (cause) {
    await keepProcessAlive(async () => recoveries?.check());
    const error = recoveries?.rejection ?? cause;
    if (error instanceof AkasaError) await keepProcessAlive(() => reportRefusal(common, error.message));
    client.close();
    await (etcd as ManagedEtcd | null)?.stop();
    throw error;
  }
}

/** One loop, because a renewal and a replacement write the same files. Ends when the client is closed. */
async function maintainKeys(
  options: MemberOptions & { readonly tls: NodeTls },
  keys: () => KeyReplacement | null,
): Promise<void> {
  const { config, name, tls, client, clock } = options;
  const place = { host: addressOf(name).host, memberFolder: memberFolders(config, name).own };
  const renewal = new CertificateRenewal({ ...options, ...place, read: () => readClusterTls(config.cluster) ?? tls });
  while (!client.isClosed) {
    await renewal.check();
    await keys()?.advance();
    // The first step can last for as long as a machine is down.
    const isBusy = (keys()?.progress?.step ?? 0) > KeyStep.request;
    await pause(clock, isBusy ? pollMilliseconds.normal : keyCheckMilliseconds);
  }
}
