// What a connection remembers of its certificate or pre-shared key, so that new TLS files can revoke either.

import { createHash, type X509Certificate } from "node:crypto";
import type { Peer, PeerTls } from "../base/mod.ts";

/** A certificate, as a CRL names it. */
export interface ListedCertificate {
  /** See `serialOf`. */
  readonly serial: string;
  /** The known CAs above the certificate, its issuer first. Clients of one CA share the array. */
  readonly authorities: readonly X509Certificate[];
  /** The certificate itself, if no CA is known because its session was resumed. */
  readonly orphan: X509Certificate | null;
}

/** A client certificate that has passed a handshake. */
export interface CertificateCredential extends ListedCertificate {
  readonly kind: "certificate";
  /** The digest of the TLS files that accepted the certificate. */
  readonly acceptedBy: string;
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
  /** See {@link tlsMarkOf}. */
  of(peer: Peer): string | null;
  isRevoked(mark: string): boolean;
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

/** Describes a peer's credential for a check after a restart. The result has no secret; null without a credential. */
export function tlsMarkOf(peer: Peer): string | null {
  const credential = tlsCredentialOf(peer);
  if (credential === null) return null;
  if (credential.kind === "psk") return `psk ${credential.identity}`;
  return `${credential.serial} ${credential.authorities[0]?.fingerprint256 ?? ""}`;
}

/** Identifies a pre-shared key without keeping it. */
export function digestOfKey(key: Buffer): string {
  return createHash("sha256").update(key).digest("base64");
}
