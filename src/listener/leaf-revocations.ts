// Checks only a client's own certificate against the CRLs. If node:tls is given CRLs, it always checks the whole chain,
// so this check follows the handshake instead, in which OpenSSL has verified the chain.
import { verify, type X509Certificate } from "node:crypto";
import { AkasaError, type Steps } from "../base/mod.ts";
import { issuerOf, readEntries, type RevocationEntries, subjectOf } from "./revocation-lists.ts";
import type { ListedCertificate } from "./tls-credential.ts";

/** The hashes of signature algorithms. Null is for EdDSA, which has its own. */
const hashes = ["sha256", "sha384", "sha512", "sha224", "sha1", null] as const;

interface List extends RevocationEntries {
  /** The CAs that have signed the list. Null if `ca_file` has no CA with that name, because clients send it. */
  readonly signers: readonly X509Certificate[] | null;
}

/** The CRLs of a listener, for `crl_check: leaf` and for the certificates of connected clients. */
export class LeafRevocations {
  readonly #lists: readonly List[];

  private constructor(lists: readonly List[]) {
    this.#lists = lists;
  }

  /** @throws AkasaError `file_malformed` */
  static *read(file: string, pems: readonly string[], authorities: readonly X509Certificate[]): Steps<LeafRevocations> {
    const lists: List[] = [];
    for (const pem of pems) {
      const list = yield* readEntries(pem);
      if (list === null) throw new AkasaError("file_malformed", `${file}: a CRL in it cannot be read`);
      const named = authorities.filter((authority) => subjectOf(authority)?.equals(list.issuer) === true);
      lists.push({ ...list, signers: named.length === 0 ? null : named.filter((one) => hasSigned(one, list)) });
    }
    return new LeafRevocations(lists);
  }

  /**
   * Returns why a verified certificate is refused, as OpenSSL's error code, or null if it is accepted.
   * @param now milliseconds since 1970
   */
  problemOf(certificate: X509Certificate, now: number): string | null {
    const { name, serial } = issuerOf(certificate);
    const own = this.#lists.filter(
      ({ issuer, signers }) =>
        name?.equals(issuer) === true && (signers?.some((signer) => certificate.checkIssued(signer)) ?? true),
    );
    if (own.every(({ isDelta }) => isDelta)) return "UNABLE_TO_GET_CRL";
    const issued = own.filter(({ issuedAt }) => issuedAt <= now);
    const current = issued.filter(({ expiresAt }) => expiresAt >= now);
    if (current.every(({ isDelta }) => isDelta)) return issued.length === 0 ? "CRL_NOT_YET_VALID" : "CRL_HAS_EXPIRED";
    return current.some(({ serials }) => serials.has(serial)) ? "CERT_REVOKED" : null;
  }

  /**
   * Returns true if a CRL names the certificate. Expired CRLs count only if its CA has no other.
   * @param signer the certificate's CA, if it is known
   */
  revokes({ issuer, serial }: ListedCertificate, signer: X509Certificate | undefined, now: number): boolean {
    const isSigner = ({ publicKey }: X509Certificate): boolean => signer?.publicKey.equals(publicKey) ?? true;
    const own = this.#lists.filter(
      (list) => list.issuer.toString("latin1") === issuer && (list.signers?.some(isSigner) ?? true),
    );
    const current = own.filter(({ expiresAt }) => expiresAt >= now);
    return (current.length > 0 ? current : own).some(({ serials }) => serials.has(serial));
  }
}

function hasSigned({ publicKey }: X509Certificate, { signed, signature }: RevocationEntries): boolean {
  return hashes.some((hash) => {
    try {
      return verify(hash, signed, publicKey, signature);
    } catch {
      // The key cannot be used with this hash.
      return false;
    }
  });
}
