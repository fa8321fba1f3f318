// The short text that a stored will or delayed message keeps of its client's certificate. A whole chain would take
// kilobytes per client.

import { hash, type X509Certificate } from "node:crypto";
import { claimedNameOf } from "./certificate.ts";
import { holderName, tenantInSubject } from "./device-tenant.ts";
import { certificateFieldsOf, serialOf } from "./x509-fields.ts";

/** A CA above a client certificate. */
export interface MarkedAuthority {
  /** See {@link keyDigestOf}. */
  readonly key: string;
  readonly serial: string;
  /** The digest of the name, as a CRL has it. Empty if unknown, and for the root, which is in `ca_file`. */
  readonly name: string;
}

/** A client certificate whose connection no longer exists. */
export interface CertificateMark {
  readonly serial: string;
  /** See {@link nameDigestOf}. Empty in the marks of earlier releases. */
  readonly name: string;
  /** The issuer comes first. Empty if no CA was known. */
  readonly authorities: readonly MarkedAuthority[];
}

/** Returns 132 bits of the SHA-256 digest. */
export function shortDigestOf(data: string | Buffer): string {
  return hash("sha256", data, "base64url").slice(0, 22);
}

/** Identifies the user of a client certificate. */
export function nameDigestOf(certificate: X509Certificate): string {
  const subject = ((certificate.subject as string | undefined) ?? "").split("\n").toReversed().join(",");
  return shortDigestOf(holderName(claimedNameOf(certificate) ?? "", tenantInSubject(subject)));
}

/** Identifies a CA by its public key, which a renewed CA keeps. */
export function keyDigestOf({ publicKey }: X509Certificate): string {
  return shortDigestOf(publicKey.export({ type: "spki", format: "der" }));
}

/** Returns the text that follows the serial number in a mark. */
export function encodeAuthorities(path: readonly X509Certificate[]): string {
  const encode = (authority: X509Certificate): string => {
    const name = authority === path.at(-1) ? undefined : certificateFieldsOf(authority)?.subject;
    return ` ${keyDigestOf(authority)}.${serialOf(authority)}.${name === undefined ? "" : shortDigestOf(name)}`;
  };
  return path.map(encode).join("");
}

/** Reads a serial number that is followed by the result of {@link encodeAuthorities}, and by the name's digest. */
export function decodeCertificateMark(text: string): CertificateMark {
  const [own = "", ...path] = text.split(" ");
  const authorities = path.flatMap((part) => {
    const [key = "", serial, name = ""] = part.split(".");
    return serial === undefined ? [] : [{ key, serial, name }];
  });
  return { serial: own, name: path.find((part) => !part.includes(".")) ?? "", authorities };
}
