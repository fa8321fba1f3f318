import { existsSync, readdirSync, readFileSync } from "node:fs";
import { SkipTest } from "./skip-test.ts";

const program = "/usr/bin/etcd";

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
  needEtcd();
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

/** @throws SkipTest etcd is not installed */
export function needEtcd(): void {
  if (!existsSync(program)) throw new SkipTest("etcd is not installed (Debian package etcd-server)");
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
  const pid = children.find((child) => child !== "" && read(`/proc/${child}/comm`) === "etcd");
  return pid === undefined ? null : Number(pid);
}

/** Asks the member of etcd at this address (`host:port`), with JSON. */
export async function askEtcd({ etcd }: { readonly etcd: string }, path: string, body: object = {}): Promise<unknown> {
  return (await fetch(`http://${etcd}/v3/${path}`, { method: "POST", body: JSON.stringify(body) })).json();
}
