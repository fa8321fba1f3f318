import { readlinkSync } from "node:fs";
import { hostname } from "node:os";
import { type Clock, packageVersion, wireFormat } from "../../base/mod.ts";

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
  /** The {@link wireFormat} that the node writes. */
  readonly format: number;
  /** The newest format that the node can read. Default: `format`. */
  readonly newestFormat?: number;
}

/** Describes this process. */
export function localNodeInfo(clock: Clock): NodeInfo {
  const boot = clock.uptime?.()?.boot ?? "";
  const machine = boot === "" ? "" : `${boot} ${ownNetwork()}`;
  return { host: hostname(), machine, version: packageVersion(), format: wireFormat };
}

/** True if each node can read the format that the other writes. */
export function areCompatible(one: NodeInfo, other: NodeInfo): boolean {
  return one.format <= (other.newestFormat ?? other.format) && other.format <= (one.newestFormat ?? one.format);
}

function ownNetwork(): string {
  try {
    return readlinkSync("/proc/self/ns/net");
  } catch {
    // Only Linux has network namespaces.
    return "";
  }
}
