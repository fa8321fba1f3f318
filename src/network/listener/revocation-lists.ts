// Applies CRLs where a handshake cannot: to connected clients, and for `crl_check: leaf`, which node:tls lacks.
// Both directions fail closed. Any list that may be from a certificate's CA can revoke it, but only a list that is
// verified, fully understood and covers the certificate can accept it. The tests compare with `openssl verify`.

import { verify, type X509Certificate } from "node:crypto";
import { AkasaError, type Steps } from "../../foundation/base/mod.ts";
import { shortDigestOf } from "./certificate-mark.ts";
import { readCertificate } from "./certificate.ts";
import {
  type CertificateFields,
  certificateFieldsOf,
  decodeRevocationList,
  type RevocationList,
} from "./x509-fields.ts";

/** A CA for client certificates, with the state of its certificate revocation lists (CRLs). */
export interface ListedAuthority {
  readonly name: string;
  /** Expiry of the CA's latest CRL, in milliseconds since 1970; null if it has no CRL. */
  readonly listedUntil: number | null;
  /** Why none of the CA's CRLs can accept a certificate, or null. */
  readonly unusable: string | null;
}

/** A list that has the name of a CA. */
interface CheckedList extends RevocationList {
  readonly hasWrongSignature: boolean;
}

/** The CRLs of a listener. Times are in milliseconds since 1970. */
export class RevocationLists {
  readonly #lists: readonly RevocationList[];
  readonly #trusted: readonly X509Certificate[];
  readonly #fields = new WeakMap<X509Certificate, CertificateFields | null>();
  readonly #byAuthority = new WeakMap<X509Certificate, readonly CheckedList[]>();

  private constructor(lists: readonly RevocationList[], trusted: readonly X509Certificate[]) {
    this.#lists = lists;
    this.#trusted = trusted;
  }

  /** @throws AkasaError `file_malformed` */
  static *read(file: string, pems: readonly string[], trusted: readonly X509Certificate[]): Steps<RevocationLists> {
    const decoded: RevocationList[] = [];
    try {
      for (const pem of pems) decoded.push(yield* decodeRevocationList(pem));
    } catch (cause) {
      throw new AkasaError("file_malformed", `${file}: a CRL in it cannot be read`, { cause });
    }
    if (decoded.every(({ isDelta }) => isDelta))
      throw new AkasaError("file_malformed", `${file}: has only delta CRLs; add the complete CRL`);
    const lists = new RevocationLists(decoded, trusted);
    for (const authority of trusted) {
      yield;
      lists.#listsOf(authority);
    }
    return lists;
  }

  /** The lists for a handshake, as PEM. OpenSSL can mistake a delta CRL for a complete list. */
  get complete(): string[] {
    return this.#lists.filter(({ isDelta }) => !isDelta).map(({ pem }) => pem);
  }

  /** True if a list is from a CA that only the clients send. */
  get needsSentChain(): boolean {
    const known = this.#trusted.flatMap((authority) => this.#listsOf(authority));
    return this.#lists.some(({ pem }) => !known.some((list) => list.pem === pem && !list.hasWrongSignature));
  }

  get authorities(): ListedAuthority[] {
    return this.#trusted.map((authority) => {
      const own = this.#listsOf(authority);
      return {
        name: readCertificate(authority).subject ?? "(no name)",
        listedUntil: own.length === 0 ? null : Math.max(...own.map(({ expiresAt }) => expiresAt)),
        unusable: own.some(({ unsupported }) => unsupported === null) ? null : (own[0]?.unsupported ?? null),
      };
    });
  }

  /** Returns why no list can accept a certificate that `authority` has signed, or null. */
  coverageProblemOf(certificate: X509Certificate, authority: X509Certificate | undefined, now: number): string | null {
    const own = authority === undefined ? [] : this.#listsOf(authority).filter(({ isDelta }) => !isDelta);
    if (own.length === 0) return "UNABLE_TO_GET_CRL";
    const covering = own.filter((list) => this.#covers(list, certificate));
    if (covering.length === 0) return "DIFFERENT_CRL_SCOPE";
    const issued = covering.filter(({ issuedAt }) => issuedAt <= now);
    const current = latestOf(issued.filter(({ expiresAt }) => expiresAt >= now));
    if (current.length === 0) return issued.length === 0 ? "CRL_NOT_YET_VALID" : "CRL_HAS_EXPIRED";
    return current.some(({ unsupported }) => unsupported === null) ? null : `unusable CRL: ${current[0]?.unsupported}`;
  }

  /** True if a list of the CA names the serial number, and no usable later list has replaced that list. */
  revokes(serial: string, authority: X509Certificate, now: number): boolean {
    const own = this.#listsOf(authority).filter(({ hasWrongSignature }) => !hasWrongSignature);
    const usable = own.filter((list) => list.unsupported === null && list.issuedAt <= now && list.expiresAt >= now);
    const isReplaced = ({ scope, issuedAt, expiresAt }: RevocationList): boolean =>
      usable.some((other) => other.issuedAt > issuedAt && (other.scope === scope || expiresAt < now));
    return own.some((list) => list.serials.has(serial) && !isReplaced(list));
  }

  /** True if a list of an issuer whose name has this digest has the serial number. An empty digest means any issuer. */
  names(serial: string, issuerDigest: string): boolean {
    return this.#lists.some(
      ({ serials, issuer }) => serials.has(serial) && (issuerDigest === "" || issuerDigest === shortDigestOf(issuer)),
    );
  }

  /** Like {@link revokes}, for a certificate whose CA is unknown. Every list with the name of its issuer counts. */
  mayRevoke(serial: string, certificate: X509Certificate): boolean {
    return this.#lists.some(
      ({ serials, issuer }) => serials.has(serial) && issuer === (this.#fieldsOf(certificate)?.issuer ?? issuer),
    );
  }

  #covers({ covers, distributionPoints: points }: RevocationList, certificate: X509Certificate): boolean {
    if (covers === (certificate.ca ? "users" : "authorities")) return false;
    return points?.some((point) => this.#fieldsOf(certificate)?.distributionPoints.includes(point) === true) ?? true;
  }

  #listsOf(authority: X509Certificate): readonly CheckedList[] {
    const lists = this.#byAuthority.get(authority) ?? this.#lists.flatMap((list) => this.#check(list, authority) ?? []);
    this.#byAuthority.set(authority, lists);
    return lists;
  }

  /** Returns null for the list of another CA, which may have the same name. */
  #check(list: RevocationList, authority: X509Certificate): CheckedList | null {
    const fields = this.#fieldsOf(authority);
    if (fields !== null && fields.subject !== list.issuer) return null;
    const isSigned = hasSigned(authority, list);
    const namesOtherKey = list.issuerKeyId !== null && list.issuerKeyId !== (fields?.keyId ?? list.issuerKeyId);
    const isOfNamesake = (other: X509Certificate): boolean =>
      other.subject === authority.subject && hasSigned(other, list);
    if (!isSigned && (namesOtherKey || this.#trusted.some(isOfNamesake))) return null;
    const ofUsage = fields?.maySignLists === true ? null : "its CA may not sign CRLs";
    const unsupported = list.unsupported ?? (isSigned && !namesOtherKey ? ofUsage : "signed with another key");
    return { ...list, unsupported, hasWrongSignature: !isSigned && list.signature.algorithm !== null };
  }

  #fieldsOf(certificate: X509Certificate): CertificateFields | null {
    if (!this.#fields.has(certificate)) this.#fields.set(certificate, certificateFieldsOf(certificate));
    return this.#fields.get(certificate) ?? null;
  }
}

/** The latest lists of each scope. */
function latestOf(lists: readonly CheckedList[]): CheckedList[] {
  return lists.filter((list) => !lists.some(({ scope, issuedAt }) => scope === list.scope && issuedAt > list.issuedAt));
}

function hasSigned(authority: X509Certificate, { signature: { algorithm, data, value } }: RevocationList): boolean {
  try {
    return algorithm !== null && verify(algorithm.hash, data, { ...algorithm, key: authority.publicKey }, value);
  } catch {
    // The key does not suit the algorithm.
    return false;
  }
}
