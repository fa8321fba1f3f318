// Behind NAT, a node often cannot reach its own advertised address, so it connects to the address that it has bound.
import { checkServerIdentity, type ConnectionOptions } from "node:tls";

/** Makes connections to an advertised URL go to a local address. */
export interface DirectRoute {
  readonly url: string;
  /** The IP address on which the server listens, which may be a wildcard address. */
  readonly address: string;
}

/** The address at which this machine reaches a local server. */
export function localHostOf(bindAddress: string): string {
  return { "0.0.0.0": "127.0.0.1", "::": "::1" }[bindAddress] ?? bindAddress;
}

/** TLS options that verify a certificate for the advertised host instead of the host of the connection. */
export function identityOf(host: string): Pick<ConnectionOptions, "checkServerIdentity"> {
  return { checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate) };
}

/** Returns the URL to connect to, with the TLS options that it needs. */
export function routeTo(
  advertised: string,
  direct: DirectRoute | null = null,
): { readonly url: string; readonly identity: ReturnType<typeof identityOf> } {
  if (direct?.url !== advertised) return { url: advertised, identity: {} };
  const url = new URL(advertised);
  const identity = identityOf(url.hostname.replaceAll(/[[\]]/g, ""));
  const host = localHostOf(direct.address);
  url.hostname = host.includes(":") ? `[${host}]` : host;
  return { url: url.origin, identity };
}
