// Signs a CRL with the ASN.1 types of the certificate library. Its `X509CrlGenerator` takes quadratic time, and fails
// at about 2,500 entries.

import { sign } from "node:crypto";
import { AsnConvert, OctetString } from "@peculiar/asn1-schema";
import * as asn from "@peculiar/asn1-x509";
import {
  AuthorityKeyIdentifierExtension,
  PemConverter,
  SubjectKeyIdentifierExtension,
  X509Certificate,
} from "@peculiar/x509";
import type { Authority } from "./authority-folder.ts";

/** SHA-256 with RSA (RFC 4055) and with ECDSA (RFC 5758). */
const algorithms = {
  rsa: { algorithm: "1.2.840.113549.1.1.11", parameters: null },
  ecdsa: { algorithm: "1.2.840.10045.4.3.2" },
};

/**
 * Returns a CRL as PEM. It lasts as long as the CA, because a proxy with an expired CRL refuses every device.
 * @param revoked the time of each revocation by serial number; like `now` in milliseconds since 1970
 */
export function signCrl({ certificate, key }: Authority, revoked: ReadonlyMap<string, number>, now: number): string {
  const issuer = new X509Certificate(new Uint8Array(certificate.raw));
  const keyId = issuer.getExtension(SubjectKeyIdentifierExtension)?.keyId;
  const signatureAlgorithm = new asn.AlgorithmIdentifier(algorithms[key.asymmetricKeyType === "rsa" ? "rsa" : "ecdsa"]);
  const revokedCertificates = Array.from(
    revoked,
    ([serial, time]) =>
      new asn.RevokedCertificate({ userCertificate: integerOf(serial), revocationDate: timeOf(time) }),
  );
  const tbsCertList = new asn.TBSCertList({
    version: asn.Version.v2,
    signature: signatureAlgorithm,
    issuer: AsnConvert.parse(issuer.subjectName.toArrayBuffer(), asn.Name),
    // The proxy's clock may be behind.
    thisUpdate: timeOf(now - 86_400_000),
    nextUpdate: timeOf(issuer.notAfter.getTime()),
    // RFC 5280 section 5.1.2.6: an empty list is omitted.
    ...(revoked.size === 0 ? {} : { revokedCertificates }),
    crlExtensions: [
      extension(asn.id_ce_cRLNumber, AsnConvert.serialize(new asn.CRLNumber(Math.floor(now)))),
      ...(keyId === undefined
        ? []
        : [extension(asn.id_ce_authorityKeyIdentifier, new AuthorityKeyIdentifierExtension(keyId).value)]),
    ],
  });
  const signature = new Uint8Array(sign("sha256", Buffer.from(AsnConvert.serialize(tbsCertList)), key)).buffer;
  const list = new asn.CertificateList({ tbsCertList, signatureAlgorithm, signature });
  return `${PemConverter.encode(AsnConvert.serialize(list), "X509 CRL")}\n`;
}

function extension(extnID: string, value: ArrayBuffer): asn.Extension {
  return new asn.Extension({ extnID, extnValue: new OctetString(value) });
}

function timeOf(milliseconds: number): asn.Time {
  return new asn.Time(new Date(milliseconds));
}

/** A leading zero keeps the number positive. */
function integerOf(hex: string): ArrayBuffer {
  const padding = hex.length % 2 === 1 ? "0" : /^[89a-f]/.test(hex) ? "00" : "";
  return new Uint8Array(Buffer.from(padding + hex, "hex")).buffer;
}
