import type { X509Certificate } from "node:crypto";
import type { Peer, PeerCertificate } from "../../foundation/base/mod.ts";

/** The part of a certificate that names the user. The last two are `cn` and `dn` as mosquitto reads them. */
export type IdentityPart = "cn" | "dn" | "san" | "mosquitto_cn" | "mosquitto_dn";

/** Extracts the identifying fields of a verified certificate. */
export function readCertificate(certificate: X509Certificate, issuerTenants: readonly string[] = []): PeerCertificate {
  // Despite its type, the property is undefined for an empty subject.
  const subject = (certificate.subject as string | undefined) ?? "";
  return {
    commonName: subject === "" ? null : commonNameOf(certificate),
    // Node has one line for each part, the most general first; RFC 4514 section 2.1 wants the most specific first.
    subject: subject === "" ? null : subject.split("\n").toReversed().join(","),
    alternativeNames: alternativeNames(certificate.subjectAltName),
    fingerprint256: certificate.fingerprint256,
    ...(issuerTenants.length === 0 ? {} : { issuerTenants }),
  };
}

/** Returns the name by which an operator knows a certificate. The certificate may be invalid, so never trust this. */
export function claimedNameOf(certificate: X509Certificate): string | null {
  const subject = ((certificate.subject as string | undefined) ?? "").slice(0, 1024).split("\n").toReversed().join(",");
  const name = firstCommonNameIn(subject) ?? certificate.subjectAltName?.split(", ", 1)[0]?.replace(/^\w+:/, "");
  return (name ?? subject).slice(0, 256).toWellFormed() || null;
}

/** Returns the user name from the certificate, or null if it lacks that part. */
export function identityOf(certificate: PeerCertificate, part: IdentityPart): string | null {
  switch (part) {
    case "cn":
      return certificate.commonName;
    case "dn":
      return certificate.subject;
    case "mosquitto_cn":
      return certificate.commonName ?? firstCommonNameIn(certificate.subject ?? "");
    case "mosquitto_dn":
      return certificate.subject === null ? null : inOpensslFormat(certificate.subject);
    case "san": {
      const find = (kind: string): string | undefined => {
        return certificate.alternativeNames.find((name) => name.startsWith(`${kind}:`))?.slice(kind.length + 1);
      };
      return find("DNS") ?? find("email") ?? find("URI") ?? null;
    }
    default:
      return part satisfies never;
  }
}

/** Returns the peer's certificate and the identity derived from it. */
export function certified(
  certificate: PeerCertificate | null,
  part: IdentityPart | null,
): Pick<Peer, "certificate" | "identity"> {
  return { certificate, identity: certificate === null || part === null ? null : identityOf(certificate, part) };
}

/** Returns the common name if there is exactly one and it is printable. Several would let a client choose. */
function commonNameOf(certificate: X509Certificate): string | null {
  // The legacy object has no OpenSSL escapes. It is typed as a string, but several names produce an array.
  const name: unknown = certificate.toLegacyObject().subject.CN;
  // oxlint-disable-next-line no-control-regex -- control characters are matched deliberately
  return typeof name === "string" && name !== "" && !/[\u0000-\u001f\u007f]/.test(name) ? name : null;
}

/** The attributes of each part of a {@link PeerCertificate.subject}. A comma or plus sign in a value is escaped. */
function attributesIn(subject: string): string[][] {
  return (subject.match(/(?:\\.|[^\\,])+/gs) ?? []).map((part) => part.split(" + "));
}

/** The most general of several common names, as in `CN=ann,CN=Users,DC=example`. */
function firstCommonNameIn(subject: string): string | null {
  const name =
    attributesIn(subject)
      .toReversed()
      .flat()
      .find((attribute) => attribute.startsWith("CN="))
      ?.slice(3) ?? "";
  // Only control characters are escaped with digits.
  const hasControl = /\\[0-9A-F]/.test(name.replaceAll("\\\\", ""));
  return name === "" || hasControl ? null : name.replaceAll(/\\(.)/gs, "$1");
}

/** Formats a subject as `openssl x509 -nameopt RFC2253` does, which escapes every byte outside ASCII. */
function inOpensslFormat(subject: string): string {
  const parts = attributesIn(subject).map((attributes) => attributes.toReversed().map(dumpedIfUnknown).join("+"));
  return parts.join(",").replaceAll(/\P{ASCII}+/gu, (text) => hexOf(Buffer.from(text)).replaceAll(/../g, "\\$&"));
}

/** RFC 4514 section 2.4: an attribute without a name is shown encoded. RFC 5280 prescribes the type UTF8String. */
function dumpedIfUnknown(attribute: string): string {
  const [, type, value] = /^([\d.]+)=(.*)$/s.exec(attribute) ?? [];
  if (type === undefined || value === undefined) return attribute;
  const bytes = Buffer.from(value.replaceAll(/\\(\W)/g, "$1"));
  const utf8String = 0x0c;
  return bytes.length < 0x80 ? `${type}=#${hexOf(Buffer.from([utf8String, bytes.length, ...bytes]))}` : attribute;
}

function hexOf(bytes: Buffer): string {
  return bytes.toString("hex").toUpperCase();
}

/** Splits `DNS:a, URI:"b, c"`. Names that contain commas or quotes are JSON strings. */
export function alternativeNames(text: string | undefined): string[] {
  const names: string[] = [];
  for (const [, kind, value = ""] of (text ?? "").matchAll(/([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)(?:, |$)/g)) {
    const plain = value.startsWith('"') ? String(JSON.parse(value)) : value;
    names.push(`${kind}:${plain}`);
  }
  return names;
}
