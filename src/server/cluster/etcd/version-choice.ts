// Chooses the etcd version of the local member. A member must run its cluster's minor version or the next one: a newer
// member commits Raft entries that crash the other members at every start.
import { AkasaError } from "../../../foundation/base/mod.ts";
import { type ProbeOptions, readPeer } from "./bootstrap.ts";
import {
  currentMinor,
  type EtcdProgram,
  findEtcdPrograms,
  installAdvice,
  minorOf,
  oldestMinor,
} from "./etcd-programs.ts";

/** What another node's etcd peer URL reports about versions. */
export type PeerVersion =
  /** Minor versions. `cluster` is null until the members have agreed on it; 3.6 and later then migrate their data. */
  | {
      readonly kind: "member";
      readonly server: number;
      readonly cluster: number | null;
      readonly isMigrating?: boolean;
    }
  /** A node that waits to bootstrap. */
  | { readonly kind: "empty"; readonly installed: readonly number[] }
  | { readonly kind: "silent" };

/** The minor versions that a member's directory records; null if unknown. */
export interface DataVersion {
  /** The version that last opened the data. No older version may open it. */
  readonly server: number | null;
  readonly cluster: number | null;
}

/** Reads the versions at an etcd peer URL, which responds even without a quorum. */
export async function probeVersion(peer: string, options: ProbeOptions): Promise<PeerVersion> {
  try {
    const response = (await readPeer(new URL("/version", peer), options)).body as Readonly<Record<string, unknown>>;
    const { etcdserver, etcdcluster, storage = etcdcluster, installed } = response;
    const server = minorOf(etcdserver);
    const cluster = minorOf(etcdcluster);
    if (server !== null)
      return { kind: "member", server, cluster, isMigrating: server === cluster && minorOf(storage) !== cluster };
    return Array.isArray(installed) ? { kind: "empty", installed: installed.map(Number) } : { kind: "silent" };
  } catch {
    return { kind: "silent" };
  }
}

/**
 * The program for a member of an existing cluster.
 * @throws AkasaError `config_invalid` if no installed version is compatible
 */
export function programForMember(
  programs: readonly EtcdProgram[],
  data: DataVersion,
  peers: readonly PeerVersion[],
): EtcdProgram {
  const members = peers.filter((peer) => peer.kind === "member");
  const agreed = [data, ...members].flatMap(({ cluster }) => cluster ?? []);
  const servers = members.map(({ server }) => server);
  const known = agreed.length > 0 ? Math.max(...agreed) : servers.length > 0 ? Math.min(...servers) : null;
  // Without any evidence, the oldest version is the only one that cannot harm other members.
  const wanted = Math.max(known ?? 0, data.server ?? 0) || (programs[0]?.minor ?? oldestMinor);
  const tolerated = Math.min(Math.max(wanted, (known ?? 0) + 1), ...servers.map((server) => server + 1));
  // A peer that was restored from before an upgrade must not keep the upgraded members from starting.
  const newest = Math.max(tolerated, known ?? 0);
  const program = programs.find(({ minor }) => minor >= wanted && minor <= newest);
  if (program !== undefined) return program;
  if (wanted > newest) {
    throw refusal(`the local member needs etcd 3.${wanted}, but other members run 3.${Math.min(...servers)}`);
  }
  const advice = `put etcd 3.${wanted} in the PATH (${installAdvice}); to change the version, use akasa cluster upgrade-etcd`;
  throw refusal(`the cluster uses etcd 3.${wanted}, but this node has only ${namesOf(programs)}: ${advice}`);
}

/**
 * The program for an initial member of a new cluster: the newest version that all waiting nodes have.
 * @throws AkasaError `config_invalid` if there is none
 */
export function programForFounder(programs: readonly EtcdProgram[], peers: readonly PeerVersion[]): EtcdProgram {
  if (peers.some(({ kind }) => kind === "member"))
    return programForMember(programs, { server: null, cluster: null }, peers);
  const waiting = peers.filter((peer) => peer.kind === "empty");
  const common = programs.filter(({ minor }) => waiting.every(({ installed }) => installed.includes(minor)));
  const program = common.findLast(({ minor }) => minor <= currentMinor) ?? common[0];
  if (program !== undefined) return program;
  const advice = "install the same version on all storage nodes";
  throw refusal(`the nodes have no etcd version in common, and this node has ${namesOf(programs)}: ${advice}`);
}

/**
 * Checks that this machine can run a member beside the member at a peer URL.
 * @throws AkasaError `config_invalid` if it has no etcd, or no compatible version
 */
export async function checkEtcdForJoin(peer: string, options: ProbeOptions): Promise<void> {
  programForMember(await findEtcdPrograms(), { server: null, cluster: null }, [await probeVersion(peer, options)]);
}

function namesOf(programs: readonly EtcdProgram[]): string {
  return programs.map(({ version }) => version).join(", ");
}

function refusal(reason: string): AkasaError {
  return new AkasaError("config_invalid", `etcd was not started: ${reason}`);
}
