import { existsSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { Duplex } from "node:stream";
import type { StreamRequest } from "../../network/listener/mod.ts";
import { RuleAuthorizer } from "../../security/authorization/mod.ts";
import {
  type Clock,
  FaultLogger,
  type Logger,
  type Random,
  repeat,
  runImmediately,
  shardFiles,
  silentLogger,
  systemClock,
  unpredictableRandom,
  within,
} from "../../foundation/base/mod.ts";
import {
  acmeFilesOf,
  type ChangedConfig,
  clientListeners,
  closingSeconds,
  type Config,
  type HookReference,
  managedFolder,
  namedAuthenticators,
} from "../../foundation/config/mod.ts";
import { AuthenticationCounters } from "../../security/authentication/mod.ts";
import { AccessRechecks, type RecheckSettings } from "../../mqtt/connection/mod.ts";
import type { Carrier, CreateMesh } from "../../mqtt/mesh/mod.ts";
import type { FlowDefinition, FlowsDependencies } from "../../processing/flow/mod.ts";
import {
  type EventOf,
  type HookBroker,
  HookRunner,
  type HookDefinitions,
  type ObservingPoint,
} from "../../mqtt/hooks/mod.ts";
import { type CallOperation, ProblemEvents } from "../operations/mod.ts";
import { chooseTransport, preallocateDescriptors, type TransportChoice } from "../../network/transport/mod.ts";
import { Authenticators } from "./access/authenticators.ts";
import type { BanChange } from "./access/ban-change.ts";
import type { OperatorBans } from "./access/kept-bans.ts";
import type { ShardNode } from "./flows/cluster-flows.ts";
import { disabledPoints, hookLimitsOf, HookSet, openPlugins } from "./hooks/hook-set.ts";
import type { EmbeddedStats } from "./statistics/broker-reading.ts";
import type {
  ClusterAddresses,
  ClusterChange,
  ClusterStatus,
  DrainChange,
  DrainStatus,
  RebalanceChange,
  RebalanceStatus,
} from "./statistics/cluster-reading.ts";
import type { CertificateService } from "./listeners/certificate-service.ts";
import type { ClusterFiles } from "./settings/cluster-files.ts";
import { DeferredFlows, mayHaveFlows } from "./flows/deferred-flows.ts";
import { connectionsByDescriptors } from "./listeners/descriptor-limit.ts";
import { seesCertificates, warnOfUnboundIssuers } from "./listeners/listener-limits.ts";
import { ListenerSet } from "./listeners/listener-set.ts";
import { limitVersionsOf } from "./settings/limit-versions.ts";
import { renewedConfig, renewSettings } from "./settings/live-config.ts";
import type { LoginLog } from "./access/login-log.ts";
import { repairFaults } from "./store/after-repair.ts";
import { buffersEvents, openJournal } from "./store/open-journal.ts";
import { StreamsLoader } from "./store/open-streams.ts";
import { requireAuthentication } from "./access/require-authentication.ts";
import { restoreShard, settledUnlessFull } from "./store/restore-shard.ts";
import { brokerRuleOptions } from "./hooks/rule-options.ts";
import { RunningShard } from "./running-shard.ts";
import { settingsOf } from "./settings/settings.ts";
import type { BrokerState } from "./started-broker.ts";
import type { ConsumeQueueOptions, QueueMessage, ReadStreamOptions, StreamMessage } from "./store/stream-iterators.ts";
import {
  type LocalClient,
  type LocalClientOptions,
  placementsClientId,
  type RemovedUserCheck,
} from "../../mqtt/session/mod.ts";
import { formatFile, StoreTime } from "../../storage/store/mod.ts";
import { Shard } from "./shard.ts";
import { openSuspensions, type SuspensionServices } from "./access/suspensions.ts";
import { tickMilliseconds } from "./ticker.ts";
import { warnOfUncheckedFlows, warnOfUncheckedRewrites } from "./access/unchecked-targets.ts";
import type { UpgradeServer, WebSocketAttachment, WebSocketSettings } from "./listeners/websocket-attachment.ts";
import type { DeviceRequest, DeviceResponse, LoadedPlugin, NodePlugins, PluginUse } from "../plugins/mod.ts";
import { authenticatorFaults } from "./access/authenticator-faults.ts";

/** Optional dependencies of a broker. */
export interface BrokerServices {
  /** Default: warnings and errors go to standard error, as process warnings. `silentLogger` turns that off. */
  readonly logger?: Logger;
  /** Default: the machine's clock. */
  readonly clock?: Clock;
  /** Default: randomly seeded. */
  readonly random?: Random;
  /** The embedding application's hooks. They run after the configured hook modules. */
  readonly hooks?: HookDefinitions | readonly HookDefinitions[];
  /** The embedding application's plugins. They start after the configured plugins, and are never reloaded. */
  readonly plugins?: readonly PluginUse[];
  /**
   * Called when this node has been removed from its cluster; must stop the broker. Default: the broker stops itself.
   */
  readonly onLeft?: () => void;
  /**
   * Called before a cluster node joins, which can take indefinitely. `status` describes the node until it has started.
   * Joining continues when the promise resolves.
   */
  readonly onJoining?: (status: () => ClusterStatus) => Promise<void>;
  /** Called whenever the broker reads its statistics for `$SYS`. `read` returns them without repeating that work. */
  readonly onStatistics?: ((read: Broker["stats"]) => void) | undefined;
  /**
   * Called if acknowledged messages wait in memory, with a function that disconnects all clients and writes these
   * messages, for a process that must exit before `stop()` resolves. Called with null once `stop()` has written them.
   */
  readonly onBuffering?: (lastFlush: (() => Promise<void>) | null) => void;
}

/** Additional dependencies of one shard. */
export interface OneShardDependencies extends BrokerServices, Pick<SuspensionServices, "changeClusterSuspensions"> {
  /** The link to the broker's other shards. Default: this is the only shard. */
  readonly carrier?: Carrier;
  /** Default: the shard loads the configured plugins. */
  readonly loadedPlugins?: readonly LoadedPlugin[];
  /** Shards in this process. Default: `config.shards`, which is the number of slots. */
  readonly localShards?: number;
  /** Absent if this is one of several shards, whose supervisor has it. */
  readonly certificates?: CertificateService;
  /** Absent outside a cluster. */
  readonly node?: ShardNode | undefined;
  /** Shared secret that lets a TLS session resume on another shard. Default: none, for a single shard. */
  readonly ticketSecret?: string;
  /** The cluster's bans, in ban file format. Default: none. */
  readonly clusterBans?: string;
  /** Opens the shard's journal. Default: the configured journal, for this shard alone. */
  readonly openJournal?: typeof openJournal;
  /**
   * Called after the restore. Resolves to the configuration for opening listeners, or to null to open none. Default:
   * listeners open immediately with the initial configuration.
   */
  readonly beforeListeners?: () => Promise<Config | null>;
}

/** A listener of a running broker. */
export interface BrokerListener {
  /** The listener's key in the configuration. */
  readonly name: string;
  readonly address: string;
  /** 0 for a Unix socket. */
  readonly port: number;
}

/** A running broker. */
export interface Broker extends AsyncDisposable, Omit<HookBroker, "logger" | "clock"> {
  readonly state: BrokerState;
  readonly listeners: readonly BrokerListener[];
  /** A recent snapshot of the cluster's status; null for a standalone broker. */
  readonly cluster: ClusterStatus | null;
  /**
   * Adds a node to the cluster or removes it permanently. Resolves to the addresses for its configuration.
   * @throws AkasaError `usage`: the change is not possible; `broker_unreachable`: etcd does not respond
   */
  changeCluster(change: ClusterChange): Promise<ClusterAddresses>;
  /**
   * Adds or lifts a ban on all nodes of the cluster. Resolves to false if the ban to lift does not exist.
   * @throws AkasaError `usage`: the change is not possible; `broker_unreachable`: etcd does not respond
   */
  changeClusterBans(change: BanChange): Promise<boolean>;
  /**
   * Starts or cancels the drain of this cluster node. To shut down as SIGTERM does, await `shutdown` before `stop`.
   * @throws AkasaError `usage`: no other node can take the clients, or this broker is not a cluster node
   */
  changeDrain(change: DrainChange): Promise<DrainStatus>;
  /**
   * Starts, cancels or reads a rebalance, which moves clients from nodes with many clients to nodes with few.
   * @throws AkasaError `usage` without a second ready node; `broker_unreachable` without a quorum
   */
  changeRebalance(change: RebalanceChange): Promise<RebalanceStatus>;
  /** The cluster-wide bans, in the format of a bans file. Empty or absent for a standalone broker. */
  readonly clusterBans?: string;
  /** Changes configuration files on all nodes. Null or absent for a standalone broker. */
  readonly clusterFiles?: ClusterFiles | null;
  /** The transport of plaintext listeners, and why it was chosen. */
  readonly transport: Pick<TransportChoice, "name" | "wanted" | "reason">;
  /** Returns a snapshot of all counters and gauges, without pausing the broker. */
  stats(): Promise<EmbeddedStats>;
  /**
   * Calls a management operation by name, such as listing clients page by page. Resolves to the operation's empty
   * result if the broker has stopped.
   * @throws TypeError for invalid arguments
   */
  readonly call: CallOperation;
  /**
   * Iterates over a stream: history from a position, then new messages, with no gap and no duplicate. The iteration
   * ends when the broker stops or the signal is aborted.
   * @throws from the iteration: TypeError for invalid options; AkasaError `usage` if the stream does not exist or is
   * deleted, and `broker_unreachable` if the store does not respond at the start
   */
  readonly readStream: (name: string, options?: ReadStreamOptions) => AsyncIterableIterator<StreamMessage>;
  /**
   * Works on a queue. Call `ack` or `nack` for each message. Leaving the loop returns the unsettled messages to the
   * queue. Ends and throws like {@link Broker.readStream}.
   */
  readonly consumeQueue: (name: string, options?: ConsumeQueueOptions) => AsyncIterableIterator<QueueMessage>;
  /**
   * Serves MQTT over WebSocket on the application's HTTP server, at `settings.path` (default `/mqtt`). The server's
   * other requests and upgrades are left to the application. Stopping the broker leaves the server running.
   * @param server null if the application passes each upgrade to `handleUpgrade` itself
   * @throws AkasaError `config_invalid` for invalid settings; `usage` if the broker has stopped, has several shards or
   * is a cluster node. TypeError if the server already serves MQTT at that path.
   */
  attachWebSocket(server: UpgradeServer | null, settings?: WebSocketSettings): Promise<WebSocketAttachment>;
  /**
   * Serves one MQTT connection on any duplex stream of bytes, as in `net.createServer(broker.handle)`. The listener is
   * named `handle`, and has the broker's global limits, authenticators and access rules. Unless the broker is running,
   * is standalone and has one shard, the stream is destroyed.
   * @param request the HTTP request of a WebSocket, for hooks and for the client's address
   */
  readonly handle: (stream: Duplex, request?: StreamRequest) => void;
  /** Calls `listener` with the events of a hook point. Dispose of the result to stop listening. */
  on<Name extends ObservingPoint>(point: Name, listener: (event: EventOf<Name>) => void): Disposable;
  /**
   * Reloads the hook modules, or replaces them with `modules`. The new modules start before the old ones stop, so no
   * packet is lost. The embedding application's hooks stay in place. Also reloads the configured plugins, or replaces
   * them with `plugins`.
   * @throws AkasaError `hook_invalid`, or `config_invalid` for a plugin; the previous versions stay active
   */
  reloadHooks(modules?: readonly HookReference[], plugins?: readonly HookReference[]): Promise<void>;
  /**
   * Sends a command to a device, and waits for its reply or acknowledgement.
   * @throws AkasaError `usage` for an invalid request
   */
  request(request: DeviceRequest): Promise<DeviceResponse>;
  /** @internal Called for each request for /health/ready from this machine, with keepalived's address. */
  readonly noteReadinessProbe?: (address?: string) => void;
  /** @internal For the HTTP API and telemetry. */
  readonly plugins?: NodePlugins | undefined;
  /**
   * Reloads changed files immediately instead of at the next poll: users, keys, access rules, and TLS certificates,
   * keys, CAs and revocation lists. An invalid file is logged, and its previous content stays in use.
   */
  reload(): Promise<void>;
  /**
   * Applies the reloadable settings: listeners, log level and most limits (see {@link isLiveKey}). Connections stay
   * open, even if their listener is closed. Resolves to the open listeners.
   */
  applyConfig(config: ChangedConfig): Promise<readonly BrokerListener[]>;
  /**
   * Shuts down gracefully within `shutdown_timeout_seconds`: stops accepting connections, disconnects clients and
   * finishes pending work. A second call waits for the first.
   */
  stop(): Promise<void>;
}

/**
 * Starts a broker on this event loop: standalone, or as one of the shards that `services.carrier` connects.
 * @throws AkasaError as `startBroker`
 */
export async function startShard(config: Config, services: OneShardDependencies = {}): Promise<RunningShard> {
  const logger = services.logger ?? silentLogger;
  const clock = services.clock ?? systemClock;
  const counters = new AuthenticationCounters();
  let rechecks: AccessRechecks | null = null;
  const onChange = (): void => rechecks?.sourceChanged();
  const hooks = new HookRunner({ clock, logger, limits: hookLimitsOf(config), disabled: disabledPoints(config) });
  const local = { ...config, shards: services.localShards ?? config.shards };
  const watching = { clock, logger, onChange };
  using opening = new DisposableStack();
  const authenticators = await Authenticators.open(local, { ...watching, counters, hooks });
  opening.defer(() => authenticators.close());
  await authenticators.logReconnectTime(logger);
  const onRulesChange = (): void => rechecks?.rulesChanged();
  const authorizer = await RuleAuthorizer.open(brokerRuleOptions(config), { ...watching, onChange: onRulesChange });
  opening.defer(() => authorizer.close());
  const descriptors = connectionsByDescriptors();
  // This call blocks in the kernel, so overlap it with opening the database on another thread.
  runImmediately(() => preallocateDescriptors(descriptors));
  const journal = await (services.openJournal ?? openJournal)(config, { clock, logger });
  const accessSources = opening.move();
  const choice = transportOf(config, descriptors, logger);
  const { transport } = choice;
  const random = services.random ?? unpredictableRandom();
  const own = { clock, random, logger, ...(await meshServicesOf(services)) };
  const settings = settingsOf(config, descriptors, services.localShards);
  const shard = new Shard(settings, { ...own, hooks, authorizer, journal, transport });
  const { actions } = shard;
  shard.dispatcher.recordsUserNames = config.flows_dir !== null;
  let applied = config;
  shard.statistics.losses.setLimitVersions(limitVersionsOf(config));
  const { hooksStarted, isRemoved } = guardRestoredWills(shard, authenticators, () => applied);
  rechecks = new AccessRechecks(shard.context, recheckSettingsOf(config, services), clock, isRemoved);
  shard.context.rechecks = rechecks;
  shard.context.owners = {
    isRemoved,
    lastConnectionOf: async (client) => (await actions.operations.call("client", client))?.lastConnection ?? null,
  };
  // All shards have the same configuration, so one of them logs its warnings. In a cluster, each node does.
  const warns = config.cluster !== null || shard.mesh === null || shard.mesh.shard % Number(config.shards) === 0;
  const hookSet = new HookSet(hooks, services.hooks, logger, () => {
    if (hooks.hasHadAuthenticate && hooks.statistics.reloads > 0) onRulesChange();
    if (warns) warnOfUncheckedRewrites(applied, hooks.modules, logger);
  });
  if (config.cluster !== null) hookSet.awaitSchemas();
  const { ticketSecret = null, certificates = null } = services;
  const tls = { ticketSecret, acme: acmeFilesOf(config) };
  const listenerSet = new ListenerSet({ shard, authenticators, authorizer, transport, ...tls, clock, logger });
  const streams = new StreamsLoader(shard, random, services.node ?? null);
  actions.operations.streams = streams.load;
  let stopFlows: StopFlows | null = null;
  let logins: LoginLog | null = null;
  let bans: OperatorBans | null = null;
  // If the floating address leaves during a handshake, the client waits for its own timeout.
  const followLease = (): Promise<void> => listenerSet.setSuspended("isolation", rechecks.isIsolated);
  const leaseWatch = config.cluster !== null ? repeat(clock, () => tickMilliseconds, followLease) : null;
  const stopAll = async (timeoutMilliseconds: number): Promise<void> => {
    leaseWatch?.cancel();
    rechecks.close();
    await Promise.all([listenerSet.close(), certificates?.close()]);
    actions.operations.stopConsumers();
    streams.stop();
    await stopFlows?.();
    await shard.stop(timeoutMilliseconds);
    if (buffersEvents(config)) services.onBuffering?.(null);
    actions.operations.stop();
    await within(clock, timeoutMilliseconds, actions.operations.fileChanges.ended());
    await Promise.all([hookSet.stop(), logins?.close()]);
    transport.close();
    accessSources.dispose();
    bans?.close();
  };
  try {
    const plugins = services.loadedPlugins ?? (await openPlugins(config.plugins));
    await openFlowEvents(config, shard, services.node?.name ?? "");
    shard.context.logins = logins = await openLogins(config, shard, { ...services, clock, logger });
    bans = await openBans(config, shard, { clock, logger });
    await bans?.setOfCluster(services.clusterBans ?? "");
    await shard.mesh?.met();
    await streams.open();
    await restoreShard(shard, journal, logger);
    await openSuspensions(config, shard, { ...services, clock, logger });
    await streams.start(config);
    if (buffersEvents(config)) services.onBuffering?.(() => shard.abort());
    stopFlows = await openFlows(config, shard, services.node ?? null, { clock, logger });
    await hookSet.start(config, clock, plugins);
    await listenerSet.catchUp(config);
    hooksStarted(hooks);
    actions.operations.acceptedLosses.start();
    const allHooks = hooks.modules.map((module) => module.hooks);
    requireAuthentication(config, allHooks);
    if (warns) await warnOfConfig(config, hooks, logger);
    const opened = services.beforeListeners === undefined ? config : await services.beforeListeners();
    if (opened !== null) await listenerSet.start(opened, config);
    // After the listeners, which know the revoked certificates.
    startDelayed(shard, rechecks);
    warnOfMemory(shard, settings.admission.overload.memoryBytesMax, logger);
  } catch (error) {
    await stopAll(0);
    throw error;
  }
  const sources = { shard, counters, listeners: listenerSet.open, transport, clock };
  const applyConfig = async (next: Config): Promise<void> => {
    applied = renewedConfig(config, next);
    renewSettings(settings, applied, descriptors);
    shard.statistics.losses.setLimitVersions(limitVersionsOf(applied));
    certificates?.apply(next);
    await streams.declare(next);
    await listenerSet.apply(applied);
  };
  const reloadFiles = async (): Promise<unknown> => {
    if (config.flows_dir !== null && mayHaveFlows(config.flows_dir)) await actions.operations.openFlows();
    const flows = actions.operations.flows?.loadChanges();
    const users = authenticators.reload().then(() => void rechecks.lookUpAll());
    return Promise.all([users, authorizer.reload(), bans?.reload(), flows, hookSet.loadRuleChanges()]);
  };
  const parts = { ...sources, config, stopAll, listenerSet, choice, hookSet, bans, streams };
  const attachWebSocket: Broker["attachWebSocket"] = (server, keys = {}) => listenerSet.attach(server, keys, applied);
  const calls = { applyConfig, reloadFiles, attachWebSocket, readRepairs: repairFaults(config, journal, logger) };
  return new RunningShard({ ...parts, ...calls, logger, certificates, onStatistics: services.onStatistics });
}

function startDelayed(shard: Shard, rechecks: AccessRechecks): void {
  const pending = shard.mesh?.pendingShards() ?? null;
  if (pending === null) shard.delayed.start(rechecks.delayedSenders);
  else void pending.then(() => shard.delayed.start(rechecks.delayedSenders));
}

async function warnOfConfig(config: Config, hooks: HookRunner, logger: Logger): Promise<void> {
  warnOfUnboundIssuers(config, logger);
  FaultLogger.report(logger, config, authenticatorFaults(config));
  await warnOfUncheckedFlows(config, hooks.modules, logger).catch(() => {
    // The flows report an unreadable folder themselves, and it does not prevent the start.
  });
}

/** Loads the mesh, which a broker with a single shard does not need. */
async function meshServicesOf({
  carrier,
}: OneShardDependencies): Promise<{ carrier?: Carrier; createMesh?: CreateMesh }> {
  return carrier === undefined
    ? {}
    : { carrier, createMesh: await (await import("../../mqtt/mesh/mod.ts")).loadMesh() };
}

/** Every cluster node reports events, even a node without the flows directory. */
async function openFlowEvents(
  { flows_dir: directory, cluster }: Config,
  { context, actions }: Shard,
  node: string,
): Promise<void> {
  if (directory === null && cluster === null) return;
  const { FlowClientEvents } = await import("./flows/flow-client-events.ts");
  context.events = new FlowClientEvents(context.dependencies, actions.nodeId);
  actions.operations.problemEvents = new ProblemEvents(actions.operations, node);
}

/** Returns null if the broker can have neither passwords nor certificates. */
async function openLogins(
  config: Config,
  { mesh, journal }: Shard,
  { localShards = 1, clock, logger }: OneShardDependencies & { clock: Clock; logger: Logger },
): Promise<LoginLog | null> {
  const hasCertificates = clientListeners(config.listeners).some(seesCertificates);
  if (!hasCertificates && namedAuthenticators(config).length === 0) return null;
  const managed = resolve(config.data_dir, managedFolder);
  // Backups leave hidden folders out.
  const folder = journal.log !== null || config.managed_files ? join(managed, ".last-logins") : null;
  const slot = (mesh?.shard ?? 0) % (Number(config.shards) || 1);
  return new (await import("./access/login-log.ts")).LoginLog({ folder, slot, localShards, clock, logger });
}

/** Returns null if there is neither a ban file nor a cluster. */
async function openBans(
  { bans_file: path, cluster }: Config,
  shard: Shard,
  services: { clock: Clock; logger: Logger },
): Promise<OperatorBans | null> {
  if (path === null && cluster === null) return null;
  const bans = (await import("./access/kept-bans.ts")).OperatorBans.of(shard, services.clock, { cluster });
  if (path !== null) await bans.watch(path, services);
  return bans;
}

/** Warns if the memory limit is already exceeded, since all connections would be rejected without explanation. */
function warnOfMemory(shard: Shard, memoryBytesMax: number, logger: Logger): void {
  if (!shard.admission.overload.memoryOver) return;
  const why = "the process uses more memory than max_memory_bytes allows, or 90 % of what its machine or container has";
  logger.warn(`rejecting all connections: ${why}`, { memoryBytes: process.memoryUsage.rss(), memoryBytesMax });
}

function transportOf(config: Config, connectionsMax: number, logger: Logger): TransportChoice {
  const { transport: wanted, gather_microseconds: gatherMicroseconds } = config;
  return chooseTransport({ wanted, connectionsMax, gatherMicroseconds, logger });
}

function recheckSettingsOf(
  { auth, shards, cluster }: Config,
  { localShards = Number(shards) || 1 }: OneShardDependencies,
): RecheckSettings {
  return {
    lookUpSeconds: auth.recheck_seconds,
    disconnectsPerSecond: auth.max_revocations_per_second / localShards,
    disconnectsOnPasswordChange: auth.disconnect_on_password_change,
    cutOffSecondsMax: cluster?.refuse_logins_after_seconds ?? Infinity,
    isolationSeconds: Math.max(closingSeconds, cluster?.refuse_logins_after_seconds ?? Infinity),
    ownsEtcd: cluster?.etcd.length === 0,
    hasFloatingAddress: typeof cluster?.floating_address === "string",
  };
}

type StopFlows = () => Promise<void>;

/**
 * Opens the flows. Their sessions must exist before the first client publishes. All flows start on the first shard, and
 * a cluster then spreads them over its nodes. Returns null if this shard never runs flows.
 */
async function openFlows(
  { flows_dir: directory, shards, data_dir: dataDirectory, managed_files: isManaged }: Config,
  shard: Shard,
  node: ShardNode | null,
  services: { clock: Clock; logger: Logger },
): Promise<StopFlows | null> {
  const { actions, mesh } = shard;
  const { local: sessions } = shard.sessions;
  const isFirst = mesh === null || mesh.shard % Number(shards) === 0;
  if (isFirst ? directory === null && sessions.size === 0 : node === null) return null;
  const openClient = (options: LocalClientOptions): LocalClient => shard.openLocalClient(options);
  const publish: FlowsDependencies["publish"] = (...given) => actions.publishInOrder(...given);
  const time = shard.journal.log?.time ?? new StoreTime(services.clock);
  const wallTimeOf = (timestamp: number): number => time.wallOf(timestamp);
  const storage = {
    retained: shard.retained,
    commit: (work: () => void) => actions.commit(work),
    retainedSourceCheck: () => shard.context.retainedSourceCheck(),
  };
  const { operations } = actions;
  const { streams } = operations;
  // A file in a directory without a store would keep a store from being created there.
  const hasStore = shard.journal.log !== null && existsSync(join(dataDirectory, formatFile));
  const crashFile = hasStore ? join(dataDirectory, `FLOWS-${(mesh?.shard ?? 0) % Number(shards)}`) : undefined;
  const dependencies = {
    directory,
    previous: await acceptedFlows(directory),
    crashFile,
    openClient,
    publish,
    sessions,
    storage,
    wallTimeOf,
    streams,
    ...services,
  };
  if (!isFirst && node !== null)
    return (await import("./flows/cluster-flows.ts")).acceptFlows(shard, dependencies, node);
  let stop: StopFlows;
  // The queues in a former cluster node's data may belong to other shards.
  if (node !== null || (mesh !== null && sessions.has(placementsClientId))) {
    stop = await (await import("./flows/cluster-flows.ts")).coordinateFlows(shard, dependencies, node);
  } else if (isManaged && directory !== null && sessions.size === 0 && !mayHaveFlows(directory)) {
    const deferred = new DeferredFlows({ ...dependencies, directory }, (flows) => (operations.flows = flows));
    operations.openFlows = deferred.open;
    stop = () => deferred.stop();
  } else {
    // Loaded on demand, so that a broker without flows does not load the expression engine.
    const flows = new (await import("../../processing/flow/mod.ts")).Flows(dependencies);
    operations.flows = flows;
    stop = () => flows.stop();
  }
  await operations.flows?.streamsOpened();
  // Commit the message numbers that the flows reserve. While the disk is full, flows get no messages.
  await settledUnlessFull(shard.journal);
  return stop;
}

/**
 * Returns the flows that the process has accepted before this shard started. The shard then sees the newest flow files
 * at once, because a flow whose file it lacked would lose its subscriptions.
 */
async function acceptedFlows(directory: string | null): Promise<readonly FlowDefinition[]> {
  const files = shardFiles();
  if (directory === null || files?.isBehind !== true) return [];
  await files.refresh();
  const folders = [directory, join(directory, "connections")].map((folder) => resolve(folder));
  const isDefinition = (path: string): boolean => /\.ya?ml$/.test(path) && folders.includes(dirname(path));
  // A failover usually need not wait for the code of flows.
  const layer = files.outdatedPaths().some(isDefinition) ? await import("../../processing/flow/mod.ts") : null;
  const accepted = mayHaveFlows(directory) ? (layer?.readFlowFolder(directory).flows ?? []) : [];
  files.skipToNewest([...folders, ...files.paths().filter(isDefinition)]);
  return accepted;
}

/** Call `hooksStarted` once the hook modules are loaded. A will can be due before that. */
function guardRestoredWills(
  shard: Shard,
  authenticators: Authenticators,
  config: () => Config,
): { readonly hooksStarted: (hooks: HookRunner) => void; readonly isRemoved: RemovedUserCheck } {
  const started = Promise.withResolvers<HookRunner>();
  const isRemoved: RemovedUserCheck = (userName, tenant, listener, login) => {
    const listeners = clientListeners(config().listeners).filter(({ name }) => listener === null || name === listener);
    const isUnknown = authenticators.lackUser(listeners, userName, tenant, login);
    // A hook may accept a user that no authenticator knows.
    return (
      isUnknown !== false &&
      started.promise.then((hooks) => (login?.isListed === true || hooks.authenticate === null) && isUnknown)
    );
  };
  shard.sessions.wills.guardRestored(isRemoved);
  shard.context.willChecks.holdUntil(started.promise);
  return { hooksStarted: started.resolve, isRemoved };
}
