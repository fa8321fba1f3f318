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

/** The addresses of a host; none if it is not known. */
async function addressesOf(host: string): Promise<readonly string[]> {
  return (await lookup(host, { all: true }).catch(() => [])).map(({ address }) => address);
}

function isLoopback(address: string): boolean {
  return address.startsWith("127.") || address === "::1";
}

/**
 * Which node this machine is.
 * @throws WorldError `config_invalid`: none of the addresses is this machine's, or several are, or no other machine
 *   can reach it
 */
export async function ownName({ nodes, node }: ClusterConfig, find: typeof addressesOf = addressesOf): Promise<string> {
  const found = await Promise.all(nodes.map((name) => find(addressOf(name).host)));
  const hidden = found.findIndex(([first = ""], index) => {
    return isLoopback(first) && (node === null || nodeName(node) === nodeName(nodes[index] as string));
  });
  // Debian gives a machine's own name such an address, and the node would listen there.
  if (hidden >= 0 && found.some(([first]) => first !== undefined && !isLoopback(first))) {
    const what = `${addressOf(nodes[hidden] as string).host} is ${found[hidden]?.[0]} on this machine`;
    const advice = "give it the address that they know in /etc/hosts, or list addresses";
    throw new WorldError("config_invalid", `cluster.nodes: ${what}, which other machines cannot reach: ${advice}`);
  }
  if (node !== null) return nodeName(node);
  const own = new Set(Object.values(networkInterfaces()).flatMap((all) => (all ?? []).map(({ address }) => address)));
  const [name, ...others] = nodes.filter((_, index) => found[index]?.some((address) => own.has(address)));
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
