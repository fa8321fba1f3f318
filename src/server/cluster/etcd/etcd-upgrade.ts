// The rolling upgrade of the managed etcd: one minor version at a time, and one member at a time. The command posts an
// order in etcd, and the node that it names restarts its member. Every intermediate state is one that etcd supports.
import { AkasaError, type Clock, errorDetail, holdProcess } from "../../../foundation/base/mod.ts";
import { type ClusterConfig, etcdUrls, memberOf } from "../../../foundation/config/mod.ts";
import { readClusterTls } from "../node/cluster-connection.ts";
import { readClusterState } from "../node/membership.ts";
import { memberNames } from "../node/witness.ts";
import { retryFor } from "../node/retry.ts";
import { EtcdClient } from "./etcd-client.ts";
import { encoded, putOf, readKeys, transact, unchangedSince, upgradeKey, valueOf } from "./etcd-keys.ts";
import { clientUrlsOf, listMembers } from "./etcd-members.ts";
import { compareVersions, currentMinor, minorOf } from "./etcd-programs.ts";
import { MemberSurvey } from "./member-survey.ts";
import { probeVersion } from "./version-choice.ts";

/** Options of {@link upgradeEtcd}. */
export interface EtcdUpgradeOptions {
  readonly clock: Clock;
  /** Such as `3.6`. Default: the version that Akasa ships. */
  readonly to?: string | undefined;
  readonly onUpgraded: (node: string, version: string) => void;
}

interface Upgrade {
  readonly client: EtcdClient;
  readonly cluster: ClusterConfig;
  readonly clock: Clock;
}

/** Makes a node restart its member on a minor version. */
interface UpgradeOrder {
  readonly node: string;
  readonly minor: number;
}

/** A storage node with a healthy member. */
interface UpgradedNode {
  readonly name: string;
  /** The minor versions of the member, and of the cluster as the member knows it. */
  readonly server: number;
  readonly cluster: number | null;
  readonly installed: readonly string[];
  /** The full version of the running member. */
  readonly running: string | null;
}

/** The oldest patches from which etcd supports the step to the next minor version. */
const safeStepVersions = ["3.5.26", "3.6.11"];

/** Long enough for a leader election and for DNS. */
const contactMilliseconds = 15_000;
const stepMilliseconds = 180_000;

/** An order expires, so that an interrupted command cannot restart a member much later. */
const orderSeconds = 60;

/**
 * Upgrades the members of a running cluster. Can be repeated after an interruption. Returns the final version.
 * @throws AkasaError `usage` if the upgrade is not possible; `broker_unreachable` if a member is not healthy
 */
export async function upgradeEtcd(cluster: ClusterConfig, options: EtcdUpgradeOptions): Promise<string> {
  const { clock, to = `3.${currentMinor}` } = options;
  if (cluster.etcd.length > 0) throw new AkasaError("usage", "cluster.etcd is set: Akasa upgrades only its own etcd");
  const target = /^3\.\d+$/.test(to) ? minorOf(to) : null;
  if (target === null) throw new AkasaError("usage", `--to: expected a version such as 3.${currentMinor}`);
  using client = new EtcdClient({ urls: etcdUrls(cluster), clock, tls: readClusterTls(cluster) });
  using _ = holdProcess();
  const upgrade = { client, cluster, clock };
  let nodes = await retry(clock, contactMilliseconds, () => readNodes(upgrade));
  for (const node of nodes) checkInstalled(node, target);
  for (;;) {
    // Concurrent commands choose the same member.
    const oldest = Math.min(...nodes.map(({ server }) => server));
    const node = nodes.find(({ server }) => server === oldest)?.name;
    if (node === undefined || oldest >= target) return to;
    for (const each of nodes) if (each.server === oldest) checkRunningPatch(each);
    nodes = await retry(clock, stepMilliseconds, () => advance(upgrade, { node, minor: oldest + 1 }));
    options.onUpgraded(node, `3.${oldest + 1}`);
  }
}

/** Removes the order for a node, if there is one, and returns its minor version. @throws EtcdUnavailable, EtcdError */
export async function takeUpgradeOrder(client: EtcdClient, name: string): Promise<number | null> {
  const [entry] = await readKeys(client, upgradeKey);
  if (entry === undefined) return null;
  const { node, minor } = valueOf(entry) as UpgradeOrder;
  if (node !== name) return null;
  const deletion = { request_delete_range: { key: encoded(upgradeKey) } };
  return (await transact(client, [deletion], [unchangedSince(upgradeKey, entry.mod_revision)])) ? minor : null;
}

/** Posts the order, and throws, until it has been carried out. */
async function advance(upgrade: Upgrade, order: UpgradeOrder): Promise<readonly UpgradedNode[]> {
  const nodes = await readNodes(upgrade);
  const oldest = Math.min(...nodes.map(({ server }) => server));
  if (nodes.some(({ cluster }) => cluster !== oldest)) throw new Error(`the members have not agreed on 3.${oldest}`);
  if (!nodes.some(({ name, server }) => name === order.node && server < order.minor)) return nodes;
  const { ID } = (await upgrade.client.call("/v3/lease/grant", { TTL: orderSeconds })) as { readonly ID: string };
  await transact(upgrade.client, [putOf(upgradeKey, order, ID)]);
  throw new Error(`${order.node} has not restarted its member on 3.${order.minor}; see its log`);
}

/** Throws unless every storage node is running with a healthy member. */
async function readNodes({ client, cluster, clock }: Upgrade): Promise<readonly UpgradedNode[]> {
  const state = await readClusterState(client);
  if (state === null) throw new Error("etcd contains no cluster");
  const listed = await listMembers(client);
  client.setUrls(clientUrlsOf(listed));
  using survey = new MemberSurvey(client);
  const { members } = await survey.read(listed);
  const unhealthy = members.find((member) => member.state !== "healthy");
  if (unhealthy !== undefined) throw new Error(`the etcd member ${unhealthy.url} is not healthy`);
  const nodes = memberNames(state).map(async (name): Promise<UpgradedNode> => {
    const index = state.list.findIndex((node) => node.name === name && !node.hasLeft);
    const entry = name === state.witness?.name ? state.witness : state.nodes.get(index);
    const version = await probeVersion(memberOf(cluster, name).peer, { tls: client.settings.tls, clock });
    if (entry === undefined || version.kind !== "member") throw new Error(`${name} is not running`);
    if (version.isMigrating === true) throw new Error(`the etcd member of ${name} is migrating its data`);
    const running = members.find(({ url }) => url === memberOf(cluster, name).client)?.version ?? null;
    return { ...version, name, running, installed: entry.etcdVersions ?? [] };
  });
  return await Promise.all(nodes);
}

function retry<T>(clock: Clock, milliseconds: number, attempt: () => Promise<T>): Promise<T> {
  return retryFor(clock, milliseconds, attempt).catch((error: unknown) => {
    const reason = errorDetail(error);
    const advice = "repeat the command when akasa cluster status shows only healthy members";
    throw new AkasaError("broker_unreachable", `the etcd upgrade cannot continue (${reason}): ${advice}`);
  });
}

function oldestPatchOf(minor: number): string {
  return safeStepVersions.find((version) => minorOf(version) === minor) ?? `3.${minor}`;
}

/** @throws AkasaError `usage` unless the running member may take the step to the next minor version */
export function checkRunningPatch({ name, server, running }: Pick<UpgradedNode, "name" | "server" | "running">): void {
  const needed = oldestPatchOf(server);
  if (compareVersions(running ?? `3.${server}`, needed) >= 0) return;
  const advice = `install ${needed} or a later patch as etcd-3.${server}, restart the node, and repeat the command`;
  throw new AkasaError(
    "usage",
    `${name} runs etcd ${running ?? "of an unknown patch"}, which cannot be upgraded to 3.${server + 1}: ${advice}`,
  );
}

/** @throws AkasaError `usage` unless the node has every version between its own and the target */
export function checkInstalled(
  { name, server, installed }: Pick<UpgradedNode, "name" | "server" | "installed">,
  target: number,
): void {
  const refusal = (reason: string): AkasaError => new AkasaError("usage", `nothing was changed: ${name} ${reason}`);
  if (server > target) throw refusal(`runs etcd 3.${server}, and etcd cannot be downgraded`);
  if (server === target) return;
  for (let minor = server; minor <= target; minor++) {
    const needed = minor < target ? oldestPatchOf(minor) : `3.${minor}`;
    if (installed.some((version) => minorOf(version) === minor && compareVersions(version, needed) >= 0)) continue;
    throw refusal(`lacks etcd ${needed} or a later patch; install it as etcd-3.${minor}, and restart the node`);
  }
}
