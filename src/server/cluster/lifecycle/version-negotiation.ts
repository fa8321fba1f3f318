// Decides which wire and log versions a cluster uses. The decisions are pure functions of one etcd value.

/** The versions of one protocol that a node can read and write, inclusive. */
export interface VersionRange {
  readonly min: number;
  readonly max: number;
}

/** One value for each protocol. `wire`: the frames between nodes. `log`: log records and other etcd values. */
export interface PerProtocol<Value> {
  readonly wire: Value;
  readonly log: Value;
}

/** The versions that a node supports. */
export type SupportedVersions = PerProtocol<VersionRange>;

/** The versions that all nodes write. */
export interface ClusterVersions extends PerProtocol<number> {
  /** What each node supported when it last joined, by name. A stopped node keeps its entry, so that it can return. */
  readonly members: Readonly<Record<string, SupportedVersions>>;
}

/** A node that wants to join. */
export interface Candidate {
  readonly name: string;
  readonly supported: SupportedVersions;
  /** What the running nodes support. */
  readonly running: readonly SupportedVersions[];
}

/** The cluster's versions with the candidate's entry, or why the candidate cannot join. */
export type Admission =
  | { readonly ok: true; readonly versions: ClusterVersions }
  | { readonly ok: false; readonly error: string };

/** Formats a range as `5` or `5 to 6`. */
export function describeRange({ min, max }: VersionRange): string {
  return min === max ? `${min}` : `${min} to ${max}`;
}

/**
 * Admits a node that supports the cluster's versions. Frames are not stored, so a node that finds no running node may
 * change the wire version. A node raises a log version that it no longer writes, if the running nodes can follow.
 */
export function admit(cluster: ClusterVersions, { name, supported, running }: Candidate): Admission {
  const isAlone = running.length === 0;
  const wire = isAlone ? Math.min(Math.max(cluster.wire, supported.wire.min), supported.wire.max) : cluster.wire;
  const canRaise = running.every((other) => other.log.max >= supported.log.min);
  const log = canRaise ? Math.max(cluster.log, supported.log.min) : cluster.log;
  const versions = { wire, log, members: { ...cluster.members, [name]: supported } };
  for (const protocol of ["log", "wire"] as const) {
    const [used, range] = [versions[protocol], supported[protocol]];
    if (used >= range.min && used <= range.max) continue;
    const advice =
      used > range.max
        ? "upgrade this node"
        : `first upgrade all nodes to a release that supports ${protocol} versions ${used} and ${range.min}`;
    const cause = `the cluster uses ${protocol} version ${used}, but this node supports ${describeRange(range)}`;
    return { ok: false, error: `${cause}; ${advice}` };
  }
  return { ok: true, versions };
}

/**
 * Raises the versions to the highest that all members support, and forgets former members. A member that has never
 * joined prevents a raise. Returns null if nothing changes.
 * @param running what the running nodes support, which includes removed nodes that have not stopped yet
 */
export function raise(
  cluster: ClusterVersions,
  names: readonly string[],
  running: readonly SupportedVersions[],
): ClusterVersions | null {
  const known = Object.entries(cluster.members).filter(([name]) => names.includes(name));
  const all = [...known.map(([, supported]) => supported), ...running];
  const highest = (protocol: keyof SupportedVersions): number =>
    known.length < names.length || all.length === 0
      ? cluster[protocol]
      : Math.max(cluster[protocol], Math.min(...all.map((supported) => supported[protocol].max)));
  const [wire, log] = [highest("wire"), highest("log")];
  const isSame = wire === cluster.wire && log === cluster.log && known.length === Object.keys(cluster.members).length;
  return isSame ? null : { wire, log, members: Object.fromEntries(known) };
}
