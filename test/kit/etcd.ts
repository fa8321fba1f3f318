import { existsSync, globSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { builtEtcdFolder, etcdName, etcdReleases } from "../../scripts/release/etcd-programs.ts";
import { SkipTest } from "./skip-test.ts";

const debianEtcd = "/usr/bin/etcd";

const shipped = etcdReleases.map((release) => join(builtEtcdFolder(release), etcdName(release)));

/** The executable of the current etcd. */
export const currentEtcd: string = shipped.at(-1) ?? "";

/** Names and URLs of a member of etcd. */
export interface EtcdMemberUrls {
  readonly name: string;
  /** `name=URL` of all members. */
  readonly peers: string;
  readonly client: string;
  readonly peer: string;
}

/**
 * The command that starts a member of etcd.
 * @throws SkipTest it is not installed
 */
export function etcdArguments(
  folder: string,
  { name, peers, client, peer }: EtcdMemberUrls,
  more: readonly string[] = [],
): readonly string[] {
  const program = needEtcd();
  const options = {
    name,
    "data-dir": folder,
    "log-level": "warn",
    "initial-cluster": peers,
    "listen-client-urls": client,
    "advertise-client-urls": client,
    "listen-peer-urls": peer,
    "initial-advertise-peer-urls": peer,
  };
  return [program, ...Object.entries(options).map(([key, value]) => `--${key}=${value}`), ...more];
}

/**
 * Returns the etcd for tests, and lets nodes find it: the current version if it has been built, or else Debian's.
 * TEST_ETCD=debian selects Debian's.
 * @throws SkipTest it is not installed
 */
export function needEtcd(): string {
  if (process.env["TEST_ETCD"] !== "debian" && shipped.every((path) => existsSync(path))) {
    needShippedEtcd();
    return currentEtcd;
  }
  if (!existsSync(debianEtcd)) throw new SkipTest("etcd is not installed (Debian package etcd-server)");
  return debianEtcd;
}

/** Adds the versions that Akasa ships to the PATH. @throws SkipTest they have not been built */
export function needShippedEtcd(): void {
  if (!shipped.every((path) => existsSync(path))) throw new SkipTest("etcd is not built: node scripts/build-etcd.ts");
  const folders = [...(process.env["PATH"] ?? "").split(delimiter), ...shipped.map((path) => dirname(path))];
  process.env["PATH"] = [...new Set(folders)].join(delimiter);
}

/** The directory of the etcd member in a node's data directory. */
export function memberFolderIn(data: string): string {
  const [folder] = globSync(join(data, "etcd/*")).toSorted();
  if (folder === undefined) throw new Error(`${data} has no etcd member`);
  return folder;
}

/** Overwrites the start of the write-ahead log of a node's member, which notices that at its next start. */
export function damageMember(data: string): void {
  for (const file of globSync(join(memberFolderIn(data), "member/wal/*.wal"))) {
    const start = readFileSync(file).subarray(0, 64);
    writeFileSync(file, start.fill(0x55, 36, 44), { flag: "r+" });
  }
}

/** The process of the member that a node runs; null: it has none just now. */
export function etcdOf(node: number): number | null {
  const tasks = `/proc/${node}/task`;
  const read = (path: string): string => {
    try {
      return readFileSync(path, "utf8").trim();
    } catch {
      // It has ended meanwhile.
      return "";
    }
  };
  const children = readdirSync(tasks).flatMap((task) => read(`${tasks}/${task}/children`).split(" "));
  const pid = children.find(
    (child) =>
      child !== "" &&
      read(`/proc/${child}/comm`).startsWith("etcd") &&
      !read(`/proc/${child}/cmdline`).includes("--version"),
  );
  return pid === undefined ? null : Number(pid);
}

/** Asks the member of etcd at this address (`host:port`), with JSON. */
export async function askEtcd({ etcd }: { readonly etcd: string }, path: string, body: object = {}): Promise<unknown> {
  return (await fetch(`http://${etcd}/v3/${path}`, { method: "POST", body: JSON.stringify(body) })).json();
}
