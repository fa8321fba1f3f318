import { isIP } from "node:net";
import { unmappedAddress } from "../../foundation/base/mod.ts";

/**
 * Returns the client's address from X-Forwarded-For, or null if the header has no trustworthy entry. Each proxy appends
 * the address of its peer, so the rightmost address that is not a trusted proxy is the client. The client could have
 * forged any entries to its left.
 */
export function forwardedFor(header: string, trusted: (address: string) => boolean): string | null {
  let client: string | null = null;
  for (const entry of header.split(",").toReversed()) {
    const address = plainAddress(entry.trim());
    if (address === null) return client;
    client = address;
    if (!trusted(address)) return client;
  }
  return client;
}

/** Normalizes an address like a socket's: removes any port and unmaps IPv4-mapped addresses. */
function plainAddress(text: string): string | null {
  const groups = /^(?:\[(?<ipv6>[^\]]+)\](?::\d+)?|(?<ipv4>[\d.]+):\d+)$/.exec(text)?.groups;
  const address = groups?.["ipv6"] ?? groups?.["ipv4"] ?? text;
  return isIP(address) === 0 ? null : unmappedAddress(address);
}
