import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { mkdir, readdir } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { join, resolve } from "node:path";
import {
  cannotListen,
  type Clock,
  pause,
  systemReason,
  AkasaError,
  withoutSystemEntries,
} from "../../../foundation/base/mod.ts";
import type { MemberSettings } from "./etcd-process.ts";
import { portOf } from "./etcd-members.ts";
import { memberOf } from "../../../foundation/config/mod.ts";
import { DiskStore, holdsStore } from "../../../storage/store/mod.ts";
import { writeMemberTls } from "./member-tls.ts";
import { changedAddressAdvice } from "../node/changed-address.ts";
import { addressOf, readClusterTls } from "../node/cluster-connection.ts";
import type { ClusterNodeConfig } from "../node/incarnation.ts";
import { pollMilliseconds } from "../poll-intervals.ts";

/** Directory, addresses and certificates of an etcd member. */
export type MemberConfig = Omit<MemberSettings, "beginning" | "program">;

/** Subdirectory of the data directory that holds etcd's data. */
export const membersFolder = "etcd";

/** How long to wait for the etcd member of a killed node to release its ports. */
const releaseMilliseconds = 2000;

/**
 * The member's data directory for the current TLS setting (`own`) and for the opposite setting (`other`). Members are
 * identified by URL, so `http` and `https` are different members. The path includes the node name, so that a copy of
 * another node's data directory does not start a duplicate member.
 */
export function memberFolders({ data_dir, cluster }: ClusterNodeConfig, name: string): { own: string; other: string } {
  const plain = resolve(data_dir, membersFolder, name.replaceAll(/[^\w.-]/g, "_"));
  return cluster.tls === null ? { own: plain, other: `${plain}-tls` } : { own: `${plain}-tls`, other: plain };
}

/** True if the directory contains an etcd write-ahead log. */
export async function hasMemberData(folder: string): Promise<boolean> {
  return withoutSystemEntries(await readdir(join(folder, "member", "wal")).catch(() => [])).length > 0;
}

/**
 * Checks the ports and creates the directory of a node's etcd member.
 * @throws AkasaError `address_in_use`, `store_locked`, `file_unwritable` and others
 */
export async function prepareMemberConfig(
  config: ClusterNodeConfig,
  name: string,
  clock: Clock,
): Promise<MemberConfig> {
  const { client, peer } = memberOf(config.cluster, name);
  const host = config.cluster.bind_address ?? addressOf(name).host;
  const { address } = await lookup(host).catch((error: NodeJS.ErrnoException) => {
    throw cannotListen(error.code ?? error.message, host, { key: "cluster.nodes", cause: error });
  });
  const until = clock.now() + releaseMilliseconds;
  for (const url of [client, peer]) await awaitPort(address, portOf(url), { until, clock });
  // Initialize the store first: a directory that contains only foreign files is rejected as a data directory.
  if (!holdsStore(config.data_dir)) await (await DiskStore.open(config.data_dir)).close();
  const folder = memberFolders(config, name).own;
  try {
    await mkdir(folder, { recursive: true, mode: 0o700 });
    const tls = readClusterTls(config.cluster);
    return { folder, client, peer, address, tls: tls && (await writeMemberTls(folder, tls)) };
  } catch (error) {
    if (error instanceof AkasaError) throw error;
    throw new AkasaError("file_unwritable", `${folder}: cannot be written (${systemReason(error)})`, { cause: error });
  }
}

/** Returns the same settings with random free ports, which other nodes do not know. */
export async function atOtherPorts(site: MemberConfig): Promise<MemberConfig> {
  const servers = [createServer(), createServer()];
  await Promise.all(servers.map((server) => once(server.listen({ host: site.address, port: 0 }), "listening")));
  const [client = "", peer = ""] = servers.map((server) => {
    return site.client.replace(/\d+$/, `${(server.address() as AddressInfo).port}`);
  });
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return { ...site, client, peer };
}

async function awaitPort(host: string, port: number, { until, clock }: { until: number; clock: Clock }): Promise<void> {
  for (;;) {
    const server = createServer((socket) => socket.destroy());
    try {
      await once(server.listen({ host, port }), "listening");
      await once(server.close(), "close");
      return;
    } catch (error) {
      const { code = "" } = error as NodeJS.ErrnoException;
      if (code === "EADDRNOTAVAIL") {
        const what = `cannot listen on ${host}:${port} (etcd port), because this machine does not have that address`;
        throw new AkasaError("address_not_available", `${what}: ${changedAddressAdvice}`, { cause: error });
      }
      if (code !== "EADDRINUSE" || clock.now() > until) {
        throw cannotListen(code, `${host}:${port} (etcd port)`, {
          key: "cluster.nodes",
          cause: error,
        });
      }
      await pause(clock, pollMilliseconds.eager);
    }
  }
}
