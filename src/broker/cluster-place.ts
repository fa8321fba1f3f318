import { lookup } from "node:dns/promises";
import { networkInterfaces } from "node:os";
import { assert, readPemFile, WorldError } from "../base/mod.ts";
import { type ClusterConfig, type NodeAddress, nodeName, parseNodeAddress } from "../config/mod.ts";
import { type EtcdClient, foundNodeList, namesOf, type NodeTls } from "../cluster/mod.ts";

/** Where the node with this name listens for the others. */
export function addressOf(name: string): NodeAddress {
  const address = parseNodeAddress(name);
  assert(address !== null, "names in the list of nodes are addresses");
  return address;
}

/**
 * Which node this machine is.
 * @throws WorldError `config_invalid`: none of the addresses is this machine's, or several are
 */
export async function ownName({ nodes, node }: ClusterConfig): Promise<string> {
  if (node !== null) return nodeName(node);
  const own = new Set(Object.values(networkInterfaces()).flatMap((all) => (all ?? []).map(({ address }) => address)));
  const isOwn = await Promise.all(
    nodes.map(async (name) => {
      const found = await lookup(addressOf(name).host, { all: true }).catch(() => []);
      return found.some(({ address }) => own.has(address));
    }),
  );
  const [name, ...others] = nodes.filter((_, index) => isOwn[index]);
  if (name !== undefined && others.length === 0) return nodeName(name);
  const which = name === undefined ? "none of cluster.nodes is" : "several of cluster.nodes are";
  throw new WorldError(
    "config_invalid",
    `cluster.node: missing, and ${which} an address of this machine; expected one of the list`,
  );
}

/** A node in the list of all nodes. */
export interface NodeListing {
  readonly index: number;
  readonly servesOnly: boolean;
  /** Nodes that its configuration names and the list does not. */
  readonly unlisted: readonly string[];
}

/**
 * The node's entry in the list of all nodes. That begins with the configuration of the first node that ever starts.
 * @throws WorldError `config_invalid`: it is no node of this cluster; EtcdSilent, EtcdError
 */
export async function listedAs(name: string, client: EtcdClient, config: ClusterConfig): Promise<NodeListing> {
  const configured = config.nodes.map(nodeName);
  const { nodes } = await foundNodeList(client, configured, config.stores);
  const number = nodes.findIndex((node) => node.name === name && !node.hasLeft);
  const names = namesOf(nodes);
  if (number < 0) {
    const hasLeft = nodes.some((node) => node.name === name);
    const what = hasLeft ? "has left this cluster" : `is no node of this cluster, which has ${names.join(", ")}`;
    const advice = `"akasa cluster join ${name}" takes it in; ask a node that runs`;
    throw new WorldError("config_invalid", `cluster.node: ${name} ${what}: ${advice}`);
  }
  const unlisted = configured.filter((each) => !names.includes(each));
  return { index: number, servesOnly: nodes[number]?.servesOnly === true, unlisted };
}

/** @throws WorldError `file_missing`, `file_unreadable` */
export function readClusterTls({ tls }: ClusterConfig): NodeTls | null {
  if (tls === null) return null;
  return { ca: readPemFile(tls.ca_file), cert: readPemFile(tls.cert_file), key: readPemFile(tls.key_file) };
}
