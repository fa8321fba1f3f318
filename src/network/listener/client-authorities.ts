// Checks client certificates after their handshake, and again when the CAs or CRLs are reloaded.

import type { X509Certificate } from "node:crypto";
import {
  type CertificateMark,
  encodeAuthorities,
  keyDigestOf,
  type MarkedAuthority,
  nameDigestOf,
} from "./certificate-mark.ts";
import type { RevocationLists } from "./revocation-lists.ts";
import { RevokedCertificates } from "./revoked-file.ts";
import type { ListedCertificate } from "./tls-credential.ts";
import { serialOf } from "./x509-fields.ts";

type Path = readonly X509Certificate[];

/** Bounds on what the certificates that clients send can cost. */
const pathLengthMax = 10;
const learnedPathsMax = 1000;

interface Checks {
  /** The CRLs also apply to intermediate CAs, and OpenSSL has them in the handshake. */
  readonly checksChain: boolean;
  /** The content of `revoked_file`. */
  readonly revoked?: RevokedCertificates | null;
}

/** The CAs of `ca_file` with the CRLs of `crl_file`. Times are in milliseconds since 1970. */
export class ClientAuthorities {
  readonly #trusted: Path;
  readonly #lists: RevocationLists | null;
  readonly #checksChain: boolean;
  readonly #revoked: RevokedCertificates;
  /** The paths of earlier handshakes, by the name of their first CA. A resumed TLS session has no chain. */
  readonly #paths = new Map<string, readonly Path[]>();
  #pathCount = 0;
  readonly #trustedPaths = new WeakMap<Path, boolean>();
  readonly #encodedPaths = new WeakMap<Path, string>();
  #trustedByKey: ReadonlyMap<string, Path> | null = null;

  constructor(trusted: Path, lists: RevocationLists | null, { checksChain, revoked }: Checks) {
    this.#trusted = trusted;
    this.#lists = lists;
    this.#checksChain = checksChain;
    this.#revoked = revoked ?? new RevokedCertificates();
  }

  /**
   * Returns what later checks need of a verified certificate.
   * @param sent returns the other certificates of the handshake
   */
  describe(leaf: X509Certificate, sent: () => Path): ListedCertificate {
    const authorities = this.#pathOf(leaf, sent);
    return {
      serial: serialOf(leaf),
      name: nameDigestOf(leaf),
      authorities,
      orphan: authorities.length === 0 ? leaf : null,
    };
  }

  /** Returns why a certificate that has passed the handshake is refused, or null. */
  refusalOf(leaf: X509Certificate, sent: () => Path, now: number): string | null {
    const issuer = (): string => issuerKeyOf(this.#pathOf(leaf, sent));
    if (this.#revoked.has(serialOf(leaf), nameDigestOf(leaf), issuer)) return "CERT_REVOKED";
    if (this.#lists === null) return null;
    const listed = this.describe(leaf, sent);
    if (this.#revocationOf(listed, now) !== null) return "CERT_REVOKED";
    return this.#checksChain ? null : this.#lists.coverageProblemOf(leaf, listed.authorities[0], now);
  }

  /** Returns why an accepted certificate is now revoked, or null. A missing or expired CRL revokes nothing. */
  problemOf(listed: ListedCertificate, now: number): string | null {
    if (this.#revoked.has(listed.serial, listed.name, () => issuerKeyOf(listed.authorities)))
      return "the certificate is revoked";
    const isTrusted = this.#trustedPaths.get(listed.authorities) ?? this.#isTrusted(listed.authorities);
    this.#trustedPaths.set(listed.authorities, isTrusted);
    return isTrusted ? this.#revocationOf(listed, now) : "the certificate's CA is no longer trusted";
  }

  /** Returns the text form of a {@link CertificateMark}. */
  markOf({ serial, name, authorities }: ListedCertificate): string {
    const path = this.#encodedPaths.get(authorities) ?? encodeAuthorities(authorities);
    this.#encodedPaths.set(authorities, path);
    return `${serial}${path} ${name}`;
  }

  /** Like {@link problemOf}, for a certificate of which only a mark is left. */
  revokesMark({ serial, name, authorities }: CertificateMark, now: number): boolean {
    const byKey = (this.#trustedByKey ??= Map.groupBy(this.#trusted, keyDigestOf));
    const signerAt = (index: number): MarkedAuthority | undefined => authorities[index + 1] ?? authorities[index];
    const isListed = (number: string, signer: MarkedAuthority | undefined): boolean => {
      const known = byKey.get(signer?.key ?? "");
      if (known === undefined) return this.#lists?.names(number, signer?.name ?? "") === true;
      return known.some((authority) => this.#lists?.revokes(number, authority, now) === true);
    };
    if (this.#revoked.has(serial, name, () => authorities[0]?.key ?? "") || isListed(serial, authorities[0]))
      return true;
    if (authorities.length === 0 || byKey.size === 0) return false;
    if (!authorities.some((_, index) => byKey.has(signerAt(index)?.key ?? ""))) return true;
    return this.#checksChain && authorities.some((authority, index) => isListed(authority.serial, signerAt(index)));
  }

  #revocationOf({ serial, authorities, orphan }: ListedCertificate, now: number): string | null {
    const lists = this.#lists;
    if (lists === null) return null;
    const [signer] = authorities;
    if (signer === undefined ? orphan !== null && lists.mayRevoke(serial, orphan) : lists.revokes(serial, signer, now))
      return "the certificate is revoked";
    const isRevoked = (authority: X509Certificate, index: number): boolean =>
      lists.revokes(serialOf(authority), authorities[index + 1] ?? authority, now);
    return this.#checksChain && authorities.some(isRevoked) ? "the certificate's CA is revoked" : null;
  }

  /** A CA that is renewed with the same name and key still counts, and so does a new CA that has cross-signed it. */
  #isTrusted(path: Path): boolean {
    const root = path.at(-1);
    if (root === undefined || path.some((authority) => issuerOf(authority, this.#trusted) !== undefined)) return true;
    return this.#trusted.some(({ subject, publicKey }) => subject === root.subject && publicKey.equals(root.publicKey));
  }

  #pathOf(leaf: X509Certificate, sent: () => Path): Path {
    const earlier = this.#paths.get(leaf.issuer) ?? [];
    const known = earlier.find((path) => issuerOf(leaf, path.slice(0, 1)) !== undefined);
    if (known !== undefined) return known;
    const candidates = this.#withSigned(sent().slice(0, pathLengthMax));
    const path: X509Certificate[] = [];
    for (let next = issuerOf(leaf, candidates); next !== undefined; next = issuerOf(next, candidates)) {
      if (path.includes(next) || path.push(next) === pathLengthMax) break;
    }
    if (path.length > 0 && this.#pathCount++ < learnedPathsMax) this.#paths.set(leaf.issuer, [...earlier, path]);
    return path;
  }

  /** The trusted CAs, and the sent CAs that descend from them. Other clients will share the path. */
  #withSigned(sent: Path): Path {
    const all = new Set(this.#trusted);
    for (const authority of all) {
      for (const one of sent) if (one.ca && !all.has(one) && issuerOf(one, [authority]) !== undefined) all.add(one);
    }
    return [...all];
  }
}

function issuerKeyOf([issuer]: Path): string {
  return issuer === undefined ? "" : keyDigestOf(issuer);
}

function issuerOf(certificate: X509Certificate, candidates: Path): X509Certificate | undefined {
  return candidates.find((authority) => certificate.checkIssued(authority) && certificate.verify(authority.publicKey));
}
