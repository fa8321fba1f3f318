import { readlinkSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { type Clock, packageVersion } from "../../../foundation/base/mod.ts";
import { parseNodeAddress } from "../../../foundation/config/mod.ts";
import { encodings, supportedBy } from "../lifecycle/protocol.ts";
import type { SupportedVersions, VersionRange } from "../lifecycle/version-negotiation.ts";

/** The information that a node publishes about itself. */
export interface NodeInfo {
  /** The machine's host name. */
  readonly host: string;
  /**
   * Identifies the machine and its network namespace, within which two processes cannot bind the same address. Empty if
   * unknown.
   */
  readonly machine: string;
  /** Where clients reach the node, by listener name. Draining nodes hand these addresses out. Default: none. */
  readonly clientAddresses?: Readonly<Record<string, string>>;
  /** The Akasa version. */
  readonly version: string;
  /** The oldest wire version that the node supports. */
  readonly format: number;
  /** The newest wire version that the node supports. Default: `format`. */
  readonly newestFormat?: number;
  /** The log versions that the node supports. Default: version 1. */
  readonly logVersions?: VersionRange;
  /** The etcd versions that were installed when the node started. Absent until the node joins. */
  readonly etcdVersions?: readonly string[];
}

/** Describes this process. */
export function localNodeInfo(clock: Clock): NodeInfo {
  const boot = clock.uptime?.()?.boot ?? "";
  const machine = boot === "" ? "" : `${boot} ${ownNetwork()}`;
  const { wire, log } = supportedBy(encodings);
  const versions = { format: wire.min, newestFormat: wire.max, logVersions: log };
  return { host: hostname(), machine, version: packageVersion(), ...versions };
}

/** The versions that a node advertises. */
export function supportedIn({ format, newestFormat = format, logVersions }: NodeInfo): SupportedVersions {
  return { wire: { min: format, max: newestFormat }, log: logVersions ?? { min: 1, max: 1 } };
}

/** Whether this machine has an IP address. Returns undefined for a host name, which may lead to a router. */
export function hasAddress(given: string): boolean | undefined {
  const address = canonicalAddressOf(given);
  if (address === null) return undefined;
  try {
    return Object.values(networkInterfaces()).some((list) => list?.some((each) => each.address === address));
  } catch {
    // A sandbox may forbid listing the interfaces.
    return undefined;
  }
}

/** The one spelling of an IP address that may have a port or a prefix length. Null for anything else. */
export function canonicalAddressOf(given: string): string | null {
  const [text = ""] = given.split("/");
  const host = isIP(text) === 0 ? (parseNodeAddress(text)?.host ?? "") : text;
  return isIP(host) === 0
    ? null
    : new SocketAddress({ address: host, family: isIP(host) === 6 ? "ipv6" : "ipv4" }).address;
}

function ownNetwork(): string {
  try {
    return readlinkSync("/proc/self/ns/net");
  } catch {
    // Only Linux has network namespaces.
    return "";
  }
}
