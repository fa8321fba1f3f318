// Pairs RSA and ECDSA certificates for the same names. OpenSSL then picks the certificate that a client supports.

import { DEFAULT_CIPHERS } from "node:tls";
import { alternativeNames } from "./certificate.ts";
import type { LoadedCertificate } from "./tls-files.ts";

/** A certificate, and those with other key types that are valid for all of its names. */
export interface CertificateChoice extends LoadedCertificate {
  readonly alternatives: readonly LoadedCertificate[];
}

/** Returns the choice for each certificate, in the same order. */
export function choicesOf(certificates: readonly LoadedCertificate[]): CertificateChoice[] {
  const byType = Map.groupBy(certificates, keyTypeOf);
  return certificates.map((certificate) => ({
    ...certificate,
    alternatives: [...byType].flatMap(([type, others]) =>
      type === keyTypeOf(certificate) ? [] : (others.find((other) => canReplace(other, certificate)) ?? []),
    ),
  }));
}

/** The default ciphers. Given a choice, TLS 1.2 prefers ECDSA as TLS 1.3 does, so a client sees one key in both. */
export function defaultCiphersFor(choices: readonly CertificateChoice[]): string {
  return choices.some(({ alternatives }) => alternatives.length > 0) ? `${DEFAULT_CIPHERS}:+aRSA` : DEFAULT_CIPHERS;
}

function keyTypeOf({ leaf }: LoadedCertificate): string | undefined {
  return leaf.publicKey.asymmetricKeyType;
}

function canReplace({ leaf: other }: LoadedCertificate, { leaf }: LoadedCertificate): boolean {
  const [names, offered] = [alternativeNames(leaf.subjectAltName), alternativeNames(other.subjectAltName)];
  if (names.length === 0) return offered.length === 0 && other.subject === leaf.subject;
  return names.every(
    (name) => offered.includes(name) || (/^DNS:[\w.-]+$/.test(name) && other.checkHost(name.slice(4)) !== undefined),
  );
}
