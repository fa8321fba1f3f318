import { KeyObject, type webcrypto } from "node:crypto";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";
import { type Clock, randomToken } from "../../base/mod.ts";

/** A server certificate with its key, and the CA that clients have to trust. All are PEM. */
export interface LocalCertificate {
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
}

const dayMilliseconds = 86_400_000;
/** Nothing renews the certificate, and a new one means a new CA on every device. */
const lifetimeDays = 3650;
const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;

/**
 * Creates a CA and a certificate for these host names and IP addresses. The CA's key is discarded, so trusting the CA
 * trusts nothing but this certificate. Many clients reject a certificate that is its own CA.
 */
export async function createLocalCertificate(hosts: readonly string[], clock: Clock): Promise<LocalCertificate> {
  const newKeys = (): Promise<webcrypto.CryptoKeyPair> =>
    crypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const [caKeys, keys] = await Promise.all([newKeys(), newKeys()]);
  const now = clock.wallTime();
  const common = {
    // A device's clock may be behind.
    notBefore: new Date(now - dayMilliseconds),
    notAfter: new Date(now + lifetimeDays * dayMilliseconds),
    signingAlgorithm: algorithm,
    signingKey: caKeys.privateKey,
    issuer: `CN=Akasa local CA ${randomToken().replaceAll(/\W/g, "").slice(0, 8)}`,
  };
  const ca = await x509.X509CertificateGenerator.create({
    ...common,
    subject: common.issuer,
    publicKey: caKeys.publicKey,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      await x509.SubjectKeyIdentifierExtension.create(caKeys.publicKey),
    ],
  });
  const certificate = await x509.X509CertificateGenerator.create({
    ...common,
    subject: [{ CN: [(hosts[0] ?? "").slice(0, 64)] }],
    publicKey: keys.publicKey,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      new x509.SubjectAlternativeNameExtension([
        ...hosts.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value }) as const),
        // Mbed TLS 2 and BearSSL compare an address only with the DNS names.
        ...hosts.filter((value) => isIP(value) !== 0).map((value) => ({ type: "dns", value }) as const),
      ]),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(caKeys.publicKey),
    ],
  });
  return {
    ca: `${ca.toString("pem")}\n`,
    certificate: `${certificate.toString("pem")}\n`,
    key: KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" }),
  };
}
