// Decides how the local etcd member starts: from its data, by bootstrapping a cluster, or by joining as a learner.
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { type Logger, pause, randomToken, AkasaError } from "../../../foundation/base/mod.ts";
import {
  addLearner,
  clientUrlsOf,
  type EtcdMember,
  hasRun,
  listMembers,
  majorityOf,
  peerUrlOf,
  portOf,
  removeMember,
  votersOf,
} from "./etcd-members.ts";
import { probePeer, bootstrapStep, type BootstrapStep, type ProbeResult, serveEmptyStatus } from "./bootstrap.ts";
import { readDataVersion } from "./data-version.ts";
import type { MemberSettings } from "./etcd-process.ts";
import { type EtcdProgram, findEtcdPrograms } from "./etcd-programs.ts";
import { type PeerVersion, probeVersion, programForFounder, programForMember } from "./version-choice.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { foreignData } from "../log/replicated-writer.ts";
import type { NodeTls } from "../peer/relay.ts";
import { readClusterState } from "../node/membership.ts";
import { etcdUrls, memberOf, nodeName, usesClusterCa } from "../../../foundation/config/mod.ts";
import { isDamage, isDataFolder, markCorrupt, openReplica } from "../../../storage/store/mod.ts";
import { listedAs } from "../node/cluster-connection.ts";
import type { ClusterNodeConfig } from "../node/incarnation.ts";
import { hasMemberData, memberFolders, type MemberConfig, prepareMemberConfig } from "./member-config.ts";
import { retryUntilAvailable, type Waiting } from "../node/retry.ts";
import { pollMilliseconds } from "../poll-intervals.ts";
import { timeouts } from "../../../mqtt/mesh/mod.ts";

/** Options of a node whose etcd is managed by Akasa. */
export interface MemberOptions extends Waiting {
  readonly config: ClusterNodeConfig;
  /** The node's name. */
  readonly name: string;
  readonly tls: NodeTls | null;
  /** Receives the members' client URLs as they are discovered. */
  readonly client: EtcdClient;
}

/** Polls before the first warning, and between later warnings. */
const pollsBeforeWarning = 15;
const pollsPerWarning = 150;

/** How long an empty node waits to be contacted by members of an existing cluster before it bootstraps. */
const listenMilliseconds = 2000;

/** Limit on the contacting members that are probed in return: the maximum cluster size. */
const callersMax = 32;

/** Shared by all nodes that bootstrap together, because etcd derives the member IDs from the token. */
const bootstrapToken = "akasa";

/**
 * Determines how the local etcd member starts, and adds it to the etcd cluster if necessary. Waits until enough other
 * nodes are reachable.
 * @returns null on a stateless node, which has no member
 * @throws AkasaError `config_invalid`, `address_in_use`, `store_locked` and others
 */
export async function planMemberStartup(options: MemberOptions): Promise<MemberSettings | null> {
  const { config, name } = options;
  const folders = memberFolders(config, name);
  const isMember = await hasMemberData(folders.own);
  // Fail before the store is opened and migrated, so that the previous release can still run on this node.
  const program = isMember ? await programForRestart(options, folders.own) : null;
  const log = await logOf(config.data_dir, options.logger).catch((error: unknown) => {
    // A member repairs its store when it joins.
    if (isMember && isDamage(error)) return null;
    throw error;
  });
  if (program !== null) return restartMember(options, log, program);
  if (await hasMemberData(folders.other)) {
    const was = config.cluster.tls === null ? "with" : "without";
    const advice = "to change this, stop all nodes and use akasa cluster recover";
    throw new AkasaError(
      "config_invalid",
      `cluster.tls: the data directory belongs to a cluster ${was} TLS; ${advice}`,
    );
  }
  const founders = config.cluster.nodes.map(nodeName).slice(0, config.cluster.storage_nodes);
  // A node with data belongs to an existing cluster and never bootstraps.
  const site = log === null && founders.includes(name) ? await siteOf(options) : null;
  // `akasa cluster init` has already created the cluster, whose other nodes may be missing from the list.
  const mayBootstrap = site !== null && !usesClusterCa(config);
  const peers = mayBootstrap ? founders.map((founder) => memberOf(config.cluster, founder).peer) : [];
  const programs = site === null ? [] : await findEtcdPrograms();
  const { step, versions } = await awaitOthers(options, site, peers, programs);
  if (step.kind === "found" && site !== null) {
    const token = founders.length === 1 ? randomToken() : bootstrapToken;
    options.logger.info("no node has data; bootstrapping a new cluster", { stores: founders.join(" ") });
    options.client.setUrls([
      ...new Set([site.client, ...founders.map((each) => memberOf(config.cluster, each).client)]),
    ]);
    return { ...site, program: programForFounder(programs, versions), beginning: { kind: "new", peers, token } };
  }
  return joinAsLearner(options, log, site);
}

/** Probes the etcd peer URLs of the other nodes, by default those in the configuration. */
export function probePeers(options: MemberOptions, nodes?: readonly string[]): Promise<ProbeResult[]> {
  const { cluster } = options.config;
  return Promise.all(otherNodes(options, nodes).map((other) => probePeer(memberOf(cluster, other).peer, options)));
}

function otherNodes({ config, name }: MemberOptions, nodes: readonly string[] = config.cluster.nodes): string[] {
  return nodes.map(nodeName).filter((other) => other !== name);
}

/**
 * Returns the ID of the log that a data directory belongs to, or null if the directory is empty.
 * @throws AkasaError `config_invalid` for the data of a standalone broker; `store_locked` and others
 */
export async function logOf(folder: string, logger: Logger): Promise<bigint | null> {
  if (!(await isDataFolder(folder))) return null;
  await using store = await openReplica(folder, { logger, onDamage: () => markCorrupt(folder) });
  const position = await store.position();
  if (position === null && !(await store.isEmpty())) throw foreignData(folder, position);
  return position?.log ?? null;
}

async function siteOf({ config, name, clock }: MemberOptions): Promise<MemberConfig> {
  await findEtcdPrograms();
  return prepareMemberConfig(config, name, clock);
}

/** A member with data starts even if no other node is running, because the others may need it for a quorum. */
async function restartMember(
  options: MemberOptions,
  log: bigint | null,
  program: EtcdProgram,
): Promise<MemberSettings | null> {
  const { config, name, client } = options;
  const own = memberOf(config.cluster, name);
  const answers = await probePeers(options);
  if (usesClusterCa(config) && answers.some((answer) => answer.kind === "silent" && answer.isUntrusted === true))
    options.logger.warn("a peer has another cluster CA; if this machine was removed, join it again with a token");
  const lists = answers.flatMap((answer) => (answer.kind === "member" ? [answer.members] : []));
  const members = lists.find((list) => list.some(hasRun)) ?? [];
  const isOwn = (member: EtcdMember): boolean => peerUrlOf(member) === own.peer;
  const others = clientUrlsOf(members.filter((member) => !isOwn(member)));
  if (others.length > 0 && (lists.length >= majorityOf(votersOf(members).length) || !members.some(isOwn))) {
    client.setUrls(others);
    // A member of an earlier cluster at the same addresses would be accepted by this cluster, and could become its
    // leader.
    const state = await readClusterState(client).catch(() => null);
    if (state !== null && log !== null && state.log !== log) throw foreignData(config.data_dir, { log });
    const now = state === null ? null : await listMembers(client).catch(() => null);
    // The node was removed from the cluster, and may have been added again.
    if (now !== null && !now.some(isOwn)) return joinAsLearner(options, log, null);
  }
  // Include nodes that are unreachable now, because the local member may turn out to be unusable.
  client.setUrls([...new Set([...others, own.client, ...etcdUrls(config.cluster)])]);
  return { ...(await prepareMemberConfig(config, name, options.clock)), program, beginning: { kind: "again" } };
}

/**
 * Chooses the etcd version for the data of the local member.
 * @throws AkasaError `config_invalid` if no installed version is compatible with the cluster
 */
export async function programForRestart(options: MemberOptions, folder: string): Promise<EtcdProgram> {
  const { cluster } = options.config;
  const [programs, data, peers] = await Promise.all([
    findEtcdPrograms(),
    readDataVersion(folder),
    Promise.all(otherNodes(options).map((other) => probeVersion(memberOf(cluster, other).peer, options))),
  ]);
  return programForMember(programs, data, peers);
}

/**
 * Chooses the etcd version for a new member of the running cluster.
 * @throws AkasaError `config_invalid` if no installed version is compatible; Error if no member responds
 */
export async function programForLearner(options: MemberOptions): Promise<EtcdProgram> {
  const members = await listMembers(options.client);
  const peers = await Promise.all(members.map((member) => probeVersion(peerUrlOf(member), options)));
  if (!peers.some(({ kind }) => kind === "member")) throw new Error("no etcd member has reported its version");
  return programForMember(await findEtcdPrograms(), { server: null, cluster: null }, peers);
}

/**
 * Waits until a cluster is found or a new one can be bootstrapped.
 * @param site if not null, this node responds to probes with "empty" while it waits
 */
async function awaitOthers(
  options: MemberOptions,
  site: MemberConfig | null,
  founders: string[],
  programs: readonly EtcdProgram[],
): Promise<{ readonly step: BootstrapStep; readonly versions: readonly PeerVersion[] }> {
  const { config, name, client, tls, clock, logger } = options;
  const { peer } = memberOf(config.cluster, name);
  // Nodes that joined later may be missing from this node's configuration.
  const callers = new Set<string>();
  const onCalled = (caller: string): void => void (callers.size < callersMax && callers.add(caller));
  const installed = programs.map(({ minor }) => minor);
  const responder = { port: portOf(peer), founders, tls, logger, onCalled, installed };
  const versions = new Map<string, PeerVersion>();
  const readVersion = async (founder: string): Promise<void> => {
    const version = await probeVersion(founder, options);
    // A node is briefly silent while it starts its member.
    if (version.kind !== "silent") versions.set(founder, version);
  };
  await using _ = site === null ? null : await serveEmptyStatus({ ...responder, host: site.address });
  using _step = options.onWait?.({ cause: "noPeers", message: waitingMessage(founders) });
  const since = clock.now();
  for (let polls = 0, wasFound = false; ; polls++) {
    const asking = Promise.all(Array.from(callers, (caller) => probePeer(caller, { tls, clock })));
    const others = founders.filter((founder) => founder !== peer);
    const [answers] = await Promise.all([probePeers(options), ...others.map(readVersion)]);
    // A caller may be listed too, and must not count as two empty nodes.
    const members = (await asking).filter(({ kind }) => kind === "member");
    const step = bootstrapStep(peer, founders, [...answers, ...members], config.cluster.bootstrap);
    if (step.kind === "join") client.setUrls(clientUrlsOf(step.members));
    // Require the same result twice: a restarting member briefly reports that no member has ever run.
    if (step.kind === "join" || (step.kind === "found" && wasFound)) return { step, versions: [...versions.values()] };
    wasFound = step.kind === "found" && clock.now() - since >= listenMilliseconds;
    if (polls % pollsPerWarning === pollsBeforeWarning && step.kind === "wait") logWaiting(options, answers, founders);
    await pause(clock, pollMilliseconds.normal);
  }
}

function logWaiting(options: MemberOptions, answers: readonly ProbeResult[], founders: readonly string[]): void {
  const names = otherNodes(options);
  const others = answers.map((answer, at) => {
    if (answer.kind === "silent") return `${names[at]}: ${answer.reason.trim()}`;
    const members = answer.kind === "empty" ? answer.founders : answer.members.map(peerUrlOf);
    return `${names[at]}: empty, waiting for ${members.join(" ")}`;
  });
  options.logger.warn(waitingMessage(founders), { others: others.join("; ") });
}

/** @param founders empty unless this node may bootstrap a cluster */
function waitingMessage(founders: readonly string[]): string {
  return founders.length === 0
    ? "waiting for a storage node; if all storage nodes are permanently lost, use akasa cluster recover"
    : "waiting for peers: bootstrap needs all storage nodes (see cluster.bootstrap), with the same cluster.nodes";
}

/** Adds a new member for this node to the etcd cluster that `client` is connected to. */
async function joinAsLearner(
  options: MemberOptions,
  log: bigint | null,
  prepared: MemberConfig | null,
): Promise<MemberSettings | null> {
  const { config, name, client } = options;
  const { index, servesOnly } = await retryUntilAvailable(options, () => listedAs(name, client, config.cluster));
  if (servesOnly) {
    // The node may have been a storage node before it was removed and added again.
    await rm(memberFolders(config, name).own, { recursive: true, force: true });
    return null;
  }
  const state = await retryUntilAvailable(options, () => readClusterState(client));
  if (log !== null && state?.log !== log) throw foreignData(config.data_dir, { log });
  const site = prepared ?? (await siteOf(options));
  const program = await retryUntilAvailable(options, () => programForLearner(options));
  await awaitAbsence(options, index);
  await rm(join(site.folder, "member"), { recursive: true, force: true });
  const members = await retryUntilAvailable(options, () => enrollLearner(options, site.peer));
  return { ...site, program, beginning: { kind: "existing", peers: members.map(peerUrlOf) } };
}

/**
 * Registers a member without data at a peer URL, in place of any member that has run there. etcd accepts one learner
 * at a time. Can be repeated after a failure.
 * @returns all members
 */
export async function enrollLearner({ client, logger }: MemberOptions, peer: string): Promise<readonly EtcdMember[]> {
  const before = await listMembers(client);
  const own = before.find((member) => peerUrlOf(member) === peer);
  if (own !== undefined && !hasRun(own)) return before;
  if (own !== undefined) {
    logger.warn("local etcd member lost its data; replacing it with a new member");
    await removeMember(client, own);
  }
  return addLearner(client, peer).catch((error: unknown) => {
    const advice = "all other members must have been running for 5 seconds; remove lost nodes from the cluster";
    throw new Error(`etcd cannot add a member yet (${String(error)}): ${advice}`);
  });
}

/**
 * Waits until no other machine is registered under this node's name. Joining would remove that machine's etcd member.
 * @throws AkasaError `config_invalid` if such a machine is running
 */
async function awaitAbsence(options: MemberOptions, index: number): Promise<void> {
  const { config, name, client, clock } = options;
  const until = clock.now() + config.cluster.lease_seconds * 1000 + timeouts.progress;
  for (;;) {
    const other = (await retryUntilAvailable(options, () => readClusterState(client)))?.nodes.get(index);
    if (other === undefined) return;
    if (clock.now() > until) {
      const advice = "each machine needs a unique node name";
      throw new AkasaError("config_invalid", `cluster.node: ${name} is already running on ${other.host}: ${advice}`);
    }
    await pause(clock, pollMilliseconds.normal);
  }
}
