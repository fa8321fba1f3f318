import { parseListenerAddress } from "./address.ts";
import type { ClusterConfig } from "./config.ts";

/** The cluster address of a node. */
export interface NodeAddress {
  readonly host: string;
  readonly port: number;
}

const nodePort = 7883;

/** Ports of a node with an etcd member: the cluster port and the next two. */
const portsPerNode = 3;

/** Parses an entry of `cluster.nodes`: `host` or `host:port`. Returns null if it is invalid. */
export function parseNodeAddress(name: string): NodeAddress | null {
  const address = parseListenerAddress(name) ?? parseListenerAddress(`${name}:${nodePort}`);
  return address?.kind === "tcp" ? address : null;
}

/** The canonical name of a node: in lower case, without the default port. */
export function nodeName(name: string): string {
  const address = parseNodeAddress(name);
  if (address === null) return name;
  const host = address.host.toLowerCase();
  const written = host.includes(":") ? `[${host}]` : host;
  return address.port === nodePort ? written : `${written}:${address.port}`;
}

/** The client and peer URLs of a node's etcd member. */
export function memberOf({ tls }: Pick<ClusterConfig, "tls">, name: string): { client: string; peer: string } {
  const { host = "", port = 0 } = parseNodeAddress(nodeName(name)) ?? {};
  const origin = `${tls === null ? "http" : "https"}://${host.includes(":") ? `[${host}]` : host}`;
  return { client: `${origin}:${port + 1}`, peer: `${origin}:${port + 2}` };
}

/** Returns why these nodes cannot each run an etcd member, or null if they can. */
export function memberPortsProblem(names: readonly string[]): string | null {
  const addresses = [...new Set(names.map(nodeName))].flatMap((name) => {
    const address = parseNodeAddress(name);
    return address === null ? [] : [{ name, ...address }];
  });
  for (const { name, host, port } of addresses) {
    const near = addresses.find(
      (other) => other.host === host && other.port > port && other.port < port + portsPerNode,
    );
    const why = "the embedded etcd member uses the two ports after the node's port";
    if (near !== undefined) return `${name} and ${near.name} are too close: ${why}, unless cluster.etcd is set`;
    if (port + portsPerNode - 1 > 0xffff) return `the port of ${name} is too high: ${why}`;
  }
  return null;
}

/** The etcd endpoints: the configured URLs, or else the nodes' own members. */
export function etcdUrls(cluster: ClusterConfig): readonly string[] {
  return cluster.etcd.length > 0 ? cluster.etcd : cluster.nodes.map((name) => memberOf(cluster, name).client);
}
