import type { X509Certificate } from "node:crypto";
import type { Steps } from "../base/mod.ts";
import { readCertificate } from "./certificate.ts";

/** DER tags (X.690 section 8.1.2). */
const Tag = { integer: 0x02, sequence: 0x30, extensions: 0xa0, utcTime: 0x17, generalizedTime: 0x18 } as const;

/** A CA for client certificates, with the expiry of its certificate revocation lists (CRLs). */
export interface ListedAuthority {
  readonly name: string;
  /** Expiry of the CA's latest CRL, in milliseconds since 1970; null if it has no CRL. */
  readonly listedUntil: number | null;
}

/**
 * Matches PEM CRLs to their CAs. OpenSSL requires a valid CRL for every CA up to the root, and otherwise rejects all
 * certificates under that CA.
 */
export function listedAuthorities(
  authorities: readonly X509Certificate[],
  lists: readonly string[],
): readonly ListedAuthority[] {
  const read = lists.map(readList);
  return authorities.map((authority) => {
    const subject = subjectOf(authority);
    const own = read.filter((list) => subject !== undefined && list?.issuer?.equals(subject) === true);
    return {
      name: readCertificate(authority).subject ?? "(no name)",
      listedUntil: own.length === 0 ? null : Math.max(...own.map((list) => list?.expiresAt ?? 0)),
    };
  });
}

/** The encoded subject. RFC 5280 section 4.1.2.6: a CA's name has the same encoding in its CRLs and certificates. */
export function subjectOf({ raw }: X509Certificate): Buffer | undefined {
  return sequencesIn(raw, signedParts(raw))[3];
}

/** The encoded name of a certificate's CA, and the serial number as in {@link RevocationEntries.serials}. */
export function issuerOf({ raw }: X509Certificate): { readonly name: Buffer | undefined; readonly serial: string } {
  const parts = signedParts(raw);
  const serial = parts.find(({ tag }) => tag === Tag.integer);
  return { name: sequencesIn(raw, parts)[1], serial: serial === undefined ? "" : serialOf(raw, serial) };
}

/** The content of a CRL. Times are in milliseconds since 1970. */
export interface RevocationEntries {
  /** The encoded name of the issuing CA. */
  readonly issuer: Buffer;
  readonly issuedAt: number;
  readonly expiresAt: number;
  /** The serial numbers of the revoked certificates, in hexadecimal. */
  readonly serials: ReadonlySet<string>;
  /** True if the list has only the changes since another list (RFC 5280 section 5.2.4). */
  readonly isDelta: boolean;
  /** The bytes that `signature` covers. */
  readonly signed: Buffer;
  readonly signature: Buffer;
}

/** The encoded identifier 2.5.29.27 of the extension Delta CRL Indicator. */
const deltaIndicator = Buffer.from("0603551d1b", "hex");

const entriesPerStep = 1000;

/** Reads a PEM CRL in steps, because it can be large. Returns null if it is corrupt. */
export function* readEntries(pem: string): Steps<RevocationEntries | null> {
  const { issuer, expiresAt = 0 } = readList(pem) ?? {};
  const der = derOf(pem);
  try {
    const [signed, , signature] = partsIn(der, partAt(der, 0));
    if (issuer === undefined || signed === undefined || signature?.end !== der.length) return null;
    const parts = [...partsIn(der, signed)];
    const issued = parts.find(isTime);
    if (issued === undefined) return null;
    const [, , entries] = parts.filter(({ tag }) => tag === Tag.sequence);
    const serials = new Set<string>();
    for (const entry of entries === undefined ? [] : partsIn(der, entries)) {
      serials.add(serialOf(der, partAt(der, entry.start)));
      if (serials.size % entriesPerStep === 0) yield;
    }
    const extensions = parts.find(({ tag }) => tag === Tag.extensions);
    return {
      issuer,
      issuedAt: timeOf(der, issued),
      expiresAt,
      serials,
      isDelta: extensions !== undefined && der.subarray(extensions.start, extensions.end).includes(deltaIndicator),
      signed: der.subarray(signed.at, signed.end),
      // A bit string begins with the number of unused bits.
      signature: der.subarray(signature.start + 1),
    };
  } catch {
    // The CRL is truncated.
    return null;
  }
}

function serialOf(der: Buffer, { start, end }: Part): string {
  return der.toString("hex", start, end);
}

function isTime({ tag }: Part): boolean {
  return tag === Tag.utcTime || tag === Tag.generalizedTime;
}

function derOf(pem: string): Buffer {
  return Buffer.from(pem.replaceAll(/-----[^-]+-----/g, ""), "base64");
}

interface RevocationList {
  /** The encoded name of the issuing CA. */
  readonly issuer: Buffer | undefined;
  readonly expiresAt: number;
}

/** Returns null for a corrupt CRL, which OpenSSL reports later. */
function readList(pem: string): RevocationList | null {
  const der = derOf(pem);
  try {
    const parts = signedParts(der);
    // RFC 5280 section 5.1: thisUpdate and the optional nextUpdate.
    const [, next] = parts.filter(isTime);
    return {
      issuer: sequencesIn(der, parts)[1],
      expiresAt: next === undefined ? Number.POSITIVE_INFINITY : timeOf(der, next),
    };
  } catch {
    // The CRL is truncated.
    return null;
  }
}

/** A DER element: its offset, the offset of its content, and its end. */
interface Part {
  readonly tag: number;
  readonly at: number;
  readonly start: number;
  readonly end: number;
}

/** Returns the fields of the signed part of a certificate or CRL (RFC 5280 sections 4.1 and 5.1). */
function signedParts(der: Buffer): readonly Part[] {
  return [...partsIn(der, partAt(der, partAt(der, 0).start))];
}

function* partsIn(der: Buffer, { start, end }: Part): Generator<Part> {
  for (let at = start; at < end;) {
    const part = partAt(der, at);
    yield part;
    at = part.end;
  }
}

function sequencesIn(der: Buffer, parts: readonly Part[]): readonly Buffer[] {
  return parts.filter(({ tag }) => tag === Tag.sequence).map(({ at, end }) => der.subarray(at, end));
}

/** X.690 section 8.1.3. */
function partAt(der: Buffer, at: number): Part {
  const tag = der.readUInt8(at);
  const length = der.readUInt8(at + 1);
  if (length < 0x80) return { tag, at, start: at + 2, end: at + 2 + length };
  const start = at + 2 + (length & 0x7f);
  return { tag, at, start, end: start + der.readUIntBE(at + 2, length & 0x7f) };
}

/** `YYMMDDHHMMSSZ` until 2049, then `YYYYMMDDHHMMSSZ` (RFC 5280 section 5.1.2.4), in milliseconds since 1970. */
function timeOf(der: Buffer, { tag, start, end }: Part): number {
  const text = der.toString("latin1", start, end);
  const century = tag === Tag.generalizedTime ? "" : Number(text.slice(0, 2)) < 50 ? "20" : "19";
  return Date.parse(`${century}${text}`.replace(/^(....)(..)(..)(..)(..)/, "$1-$2-$3T$4:$5:"));
}
