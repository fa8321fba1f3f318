// Checks the certificates of connected clients against reloaded CAs and CRLs. OpenSSL checks only during a handshake.

import type { X509Certificate } from "node:crypto";
import type { LeafRevocations } from "./leaf-revocations.ts";
import { issuerOf, subjectOf } from "./revocation-lists.ts";
import type { CertificateCredential } from "./tls-credential.ts";

type Path = readonly X509Certificate[];

/** Bounds on what the certificates that clients send can cost. */
const pathLengthMax = 10;
const learnedPathsMax = 1000;

/** The CAs of `ca_file` with the CRLs of `crl_file`. */
export class ClientAuthorities {
  /** By encoded subject. */
  readonly #trusted: ReadonlyMap<string, Path>;
  readonly #lists: LeafRevocations | null;
  readonly #checksChain: boolean;
  /** The paths of earlier handshakes, by the subject of their first CA. A resumed TLS session has no chain. */
  readonly #paths = new Map<string, readonly Path[]>();
  #pathCount = 0;
  readonly #problems = new WeakMap<Path, string | null>();

  /** @param options `checksChain`: the CRLs also apply to intermediate CAs */
  constructor(trusted: Path, lists: LeafRevocations | null, options: { readonly checksChain: boolean }) {
    this.#trusted = Map.groupBy(trusted, nameOf);
    this.#lists = lists;
    this.#checksChain = options.checksChain;
  }

  /**
   * Returns the CAs above a verified certificate, its issuer first.
   * @param sent returns the other certificates of the handshake
   */
  pathOf(leaf: X509Certificate, sent: () => Path): Path {
    const issuer = issuerNameOf(leaf);
    const earlier = this.#paths.get(issuer) ?? [];
    const known = earlier.find(([first]) => first !== undefined && hasIssued(first, leaf));
    if (known !== undefined) return known;
    const others = sent().slice(0, pathLengthMax);
    const path: X509Certificate[] = [];
    for (let next = this.#issuerOf(leaf, others); next !== undefined; next = this.#issuerOf(next, others)) {
      if (path.includes(next) || path.push(next) === pathLengthMax) break;
    }
    if (path.length > 0 && this.#pathCount++ < learnedPathsMax) this.#paths.set(issuer, [...earlier, path]);
    return path;
  }

  /**
   * Returns why an accepted certificate is now revoked, or null. A missing or expired CRL revokes nothing.
   * @param now milliseconds since 1970
   */
  problemOf({ issuer, serial, authorities }: CertificateCredential, now: number): string | null {
    if (this.#lists?.revokes({ issuer, serial }, authorities[0], now) === true) return "the certificate is revoked";
    if (!this.#problems.has(authorities)) this.#problems.set(authorities, this.#problemOfPath(authorities, now));
    return this.#problems.get(authorities) ?? null;
  }

  #problemOfPath(path: Path, now: number): string | null {
    const root = path.at(-1);
    if (root === undefined) return null;
    // A CA that is renewed with the same name and key still counts, and so does a new CA that has cross-signed it.
    if (path.every((authority) => this.#issuerOf(authority, []) === undefined)) {
      const isKept = this.#trusted.get(nameOf(root))?.some(({ publicKey }) => publicKey.equals(root.publicKey));
      if (isKept !== true) return "the certificate's CA is no longer trusted";
    }
    const isRevoked = (authority: X509Certificate, index: number): boolean => {
      const listed = { issuer: issuerNameOf(authority), serial: issuerOf(authority).serial };
      return this.#lists?.revokes(listed, path[index + 1], now) === true;
    };
    return this.#checksChain && path.some(isRevoked) ? "the certificate's CA is revoked" : null;
  }

  #issuerOf(certificate: X509Certificate, others: Path): X509Certificate | undefined {
    const trusted = this.#trusted.get(issuerNameOf(certificate)) ?? [];
    return [...trusted, ...others].find((authority) => hasIssued(authority, certificate));
  }
}

function hasIssued(authority: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(authority) && certificate.verify(authority.publicKey);
}

function nameOf(authority: X509Certificate): string {
  return subjectOf(authority)?.toString("latin1") ?? "";
}

/** The encoded name of a certificate's CA, as in {@link CertificateCredential.issuer}. */
export function issuerNameOf(certificate: X509Certificate): string {
  return issuerOf(certificate).name?.toString("latin1") ?? "";
}
