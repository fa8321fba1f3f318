import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";

import { AkasaError } from "../base/mod.ts";

/** Where a listener listens. */
export type ListenerAddress =
  | { readonly kind: "tcp"; readonly host: string; readonly port: number }
  | { readonly kind: "unix"; readonly path: string };

const tcpAddress = /^(?:\[(?<ipv6>[0-9A-Fa-f:.]+(?:%[^\]\s]+)?)\]|(?<host>[^:[\]/\s]+)):(?<port>\d{1,5})$/;

/**
 * Reads `host:port`, `[ipv6]:port` or `unix:/path`; null if the text is none of them. The host `*` is every IPv4
 * address of the machine. Port 0 means any free port.
 */
export function parseListenerAddress(text: string): ListenerAddress | null {
  if (text.startsWith("unix:")) {
    const path = text.slice("unix:".length);
    return path.length > 0 && !path.includes("\0") ? { kind: "unix", path } : null;
  }
  const groups = tcpAddress.exec(text)?.groups;
  const host = groups?.["ipv6"] ?? groups?.["host"];
  const port = Number(groups?.["port"]);
  return host === undefined || port > 65535 ? null : { kind: "tcp", host: host === "*" ? "0.0.0.0" : host, port };
}

/** True for a loopback address or a Unix socket. */
export function isLocal(address: ListenerAddress): boolean {
  if (address.kind === "unix") return true;
  const host = address.host.toLowerCase();
  return host === "localhost" || host === "::1" || /^(::ffff:)?127(\.\d{1,3}){3}$/.test(host);
}

/**
 * Narrows a listener's address to the current addresses of a network interface. IPv4 addresses come first.
 * @param name null: no interface is configured, and the address is returned unchanged
 * @throws AkasaError `address_not_available` if the interface has no matching address
 */
export function boundAddresses(address: ListenerAddress, name: string | null): ListenerAddress[] {
  if (name === null || address.kind === "unix") return [address];
  const interfaces = new Map(Object.entries(networkInterfaces()));
  const wanted = address.host === "localhost" ? "127.0.0.1" : address.host.toLowerCase();
  const matches = (own: NetworkInterfaceInfo): boolean => {
    if (own.family === "IPv4") return [own.address, "0.0.0.0", "::"].includes(wanted);
    // A link-local address cannot be bound without its zone.
    return own.scopeid === 0 && [own.address, "::"].includes(wanted);
  };
  const found = (interfaces.get(name) ?? []).filter(matches).toSorted((a, b) => a.family.localeCompare(b.family));
  if (found.length > 0) return found.map(({ address: host }) => ({ ...address, host }));
  const problem = interfaces.has(name)
    ? `has no address that matches ${address.host}`
    : `does not exist or has no address; expected one of ${[...interfaces.keys()].join(", ")}`;
  throw new AkasaError("address_not_available", `cannot listen on port ${address.port}: interface ${name} ${problem}`);
}
