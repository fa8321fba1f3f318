// What a connection remembers of its certificate or pre-shared key, so that new TLS files can revoke either.

import { createHash, type X509Certificate } from "node:crypto";
import type { Peer, PeerTls } from "../../foundation/base/mod.ts";

/** A certificate, as a CRL names it. */
export interface ListedCertificate {
  /** See `serialOf`. */
  readonly serial: string;
  /** See `nameDigestOf`. */
  readonly name: string;
  /** The known CAs above the certificate, its issuer first. Clients of one CA share the array. */
  readonly authorities: readonly X509Certificate[];
  /** The certificate itself, if no CA is known because its session was resumed. */
  readonly orphan: X509Certificate | null;
}

/** A client certificate that has passed a handshake. */
interface CertificateCredential extends ListedCertificate {
  readonly kind: "certificate";
  /** The digest of the TLS files that accepted the certificate. */
  readonly acceptedBy: string;
  /** In milliseconds since 1970. */
  readonly expiresAt: number;
}

/** The credential that a client presented in its TLS handshake. */
export type TlsCredential =
  | CertificateCredential
  | { readonly kind: "psk"; readonly identity: string; readonly keyDigest: string };

/** The result of checking a {@link TlsCredential} against the current files. */
export type TlsRecheck =
  | { readonly kind: "valid" }
  | { readonly kind: "passwordChanged" }
  | { readonly kind: "revoked"; readonly reason: string };

/** Checks a credential whose connection no longer exists. */
export interface TlsMarks {
  /** Describes a peer's credential without a secret; null without a credential. */
  of(peer: Peer): string | null;
  isRevoked(mark: string, tenant: string | undefined): boolean;
}

const property = Symbol("TLS credential");

/** Returns the peer with the credential attached. Hooks, logs and copies for other threads do not see it. */
export function withTlsCredential(peer: Peer, credential: TlsCredential | null): Peer {
  if (credential === null || peer.tls === null) return peer;
  return { ...peer, tls: Object.defineProperty({ ...peer.tls }, property, { value: credential }) };
}

/** Returns the credential from {@link withTlsCredential}, or null. */
export function tlsCredentialOf({ tls }: Peer): TlsCredential | null {
  const extended: (PeerTls & { readonly [property]?: TlsCredential }) | null = tls;
  return extended?.[property] ?? null;
}

/** Returns when a client's certificate expires, in milliseconds since 1970; undefined without a certificate. */
export function tlsExpiry({ peer }: { readonly peer: Peer }): number | undefined {
  const credential = tlsCredentialOf(peer);
  return credential?.kind === "certificate" ? credential.expiresAt : undefined;
}

/** Returns the serial number of a client's certificate; undefined without a certificate. */
export function tlsSerial({ peer }: { readonly peer: Peer }): string | undefined {
  const credential = tlsCredentialOf(peer);
  return credential?.kind === "certificate" ? credential.serial : undefined;
}

/** Identifies a pre-shared key without keeping it. */
export function digestOfKey(key: Buffer): string {
  return createHash("sha256").update(key).digest("base64");
}
