import type { IncomingMessage } from "node:http";

/** The HTTP request that has opened a WebSocket. */
export type UpgradeRequest = Readonly<Pick<IncomingMessage, "url" | "headers">>;

/**
 * The remote end of a connection, as its listener sees it. Authentication, access control and limits use this
 * information in addition to the CONNECT packet.
 */
export interface Peer {
  /**
   * The client's IP address without brackets, as reported by the trusted proxy if there is one. IPv4-mapped addresses
   * are plain IPv4. `unix` for a Unix socket, `memory` for an in-process client, and `unknown` if the socket closed
   * before the address was read.
   */
  readonly address: string;
  /** 0 if there is no port. */
  readonly port: number;
  /** Address of the trusted proxy that supplied this information; null for a direct connection. */
  readonly proxy: string | null;
  /** Null if the client does not use TLS, or if that is unknown. */
  readonly tls: PeerTls | null;
  /** The client's certificate; null unless one was sent and is valid. */
  readonly certificate: PeerCertificate | null;
  /**
   * The user name from the certificate field or TLS-PSK identity that the listener's `use_identity_as_username`
   * selects. Null if the option is unset or the certificate lacks the field.
   */
  readonly identity: string | null;
}

/** TLS parameters negotiated by Akasa or by the terminating proxy. */
export interface PeerTls {
  /** For example `TLSv1.3`; null if the proxy does not report it. */
  readonly version: string | null;
  /** The SNI host name (RFC 6066 section 3); null if the client sent none. */
  readonly serverName: string | null;
}

/** The subject of a valid client certificate. */
export interface PeerCertificate {
  /** Common name; null if it has none. */
  readonly commonName: string | null;
  /** RFC 4514 distinguished name (`CN=ann,O=Example,C=DE`); null if a proxy reported only the common name. */
  readonly subject: string | null;
  /** Subject alternative names: `DNS:host.example`, `URI:urn:device:7`, `email:ann@example.org`, `IP Address:::1`. */
  readonly alternativeNames: readonly string[];
  /** SHA-256 of the certificate as colon-separated hexadecimal pairs; null if a proxy terminated TLS. */
  readonly fingerprint256: string | null;
  /** The keys of the listener's `tenant_issuers` whose CAs have signed the certificate. Absent if there are none. */
  readonly issuerTenants?: readonly string[];
}

/** Formats address and port: `192.0.2.7:51234`, `[2001:db8::1]:51234`, `unix`. */
export function peerText({ address, port }: Pick<Peer, "address" | "port">): string {
  if (port === 0) return address;
  return `${address.includes(":") ? `[${address}]` : address}:${port}`;
}

/** Removes the port from the result of {@link peerText}. */
export function hostOf(text: string): string {
  if (text.startsWith("[")) return text.slice(1, text.indexOf("]"));
  const colon = text.indexOf(":");
  return colon < 0 || colon !== text.lastIndexOf(":") ? text : text.slice(0, colon);
}
