import { lookup } from "node:dns/promises";
import { isIP } from "node:net";

/**
 * Resolves a listener's host name, or returns null if the lookup fails. Prefers IPv4: clients that connect by name try
 * all addresses, but many clients are configured with `127.0.0.1`.
 */
export async function ipOf(host: string): Promise<string | null> {
  if (isIP(host) !== 0) return host;
  try {
    return (await lookup(host, { order: "ipv4first" })).address;
  } catch {
    return null;
  }
}

/** The wildcard address that replaces `::` on a machine without IPv6. */
export const ipv4Wildcard = "0.0.0.0";

/** Returns true if listening on `::` failed because the machine has no IPv6. */
export function lacksIpv6(host: string, code: string | undefined): boolean {
  return host === "::" && code === "EAFNOSUPPORT";
}
