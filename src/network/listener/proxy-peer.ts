import type { Peer } from "../../foundation/base/mod.ts";
import { certified, type IdentityPart } from "./certificate.ts";
import { type ProxyHeader, ProxyHeaderError } from "./proxy-header.ts";

/** Whether the proxy only forwards connections or also terminates TLS. */
export type ProxyMode = "Normal" | "TlsTermination";

/** A listener's PROXY protocol settings. */
export interface ProxySettings {
  readonly mode: ProxyMode;
  /** Returns true for the address of a trusted proxy. */
  readonly trusted: (address: string) => boolean;
  readonly identityPart: IdentityPart | null;
}

/** Returns true if the peer may send a PROXY header. For a Unix socket, file permissions control access. */
export function mayProxy({ address }: Pick<Peer, "address">, settings: ProxySettings): boolean {
  return address === "unix" || settings.trusted(address);
}

/** Returns true for a connection that closed before it was accepted, such as a load balancer's health check. */
export function isGone({ address }: Pick<Peer, "address">): boolean {
  return address === "unknown";
}

/**
 * Returns the client described by a PROXY header.
 * @throws ProxyHeaderError if the proxy should terminate TLS but reports no TLS for this client
 */
export function peerBehindProxy(proxy: Peer, header: ProxyHeader, { mode, identityPart }: ProxySettings): Peer {
  if (header.source === null) return proxy;
  const client = { ...proxy, ...header.source, proxy: proxy.address };
  if (mode === "Normal") return client;
  if (header.tls === null) throw new ProxyHeaderError("the proxy does not report TLS for this client");
  const { version, commonName } = header.tls;
  const certificate =
    commonName === null ? null : { commonName, subject: null, alternativeNames: [], fingerprint256: null };
  const tls = { version, serverName: header.authority };
  return { ...client, tls, ...certified(certificate, identityPart) };
}
