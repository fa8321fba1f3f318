// The fields of certificates and CRLs that node:crypto does not expose, as the ASN.1 libraries decode them.

import { constants, type VerifyKeyObjectInput, type X509Certificate } from "node:crypto";
import { createRequire } from "node:module";
import type * as Rsa from "@peculiar/asn1-rsa";
import type * as Schema from "@peculiar/asn1-schema";
import type * as X509 from "@peculiar/asn1-x509";
import type * as Asn1 from "asn1js";
import type { Steps } from "../../foundation/base/mod.ts";

// Loaded with the first CRL: most listeners have none.
const load = createRequire(import.meta.url);
const x509 = (): typeof X509 => load("@peculiar/asn1-x509") as typeof X509;

/** What the choice of a CRL needs of a certificate. Names are in a form that can be compared. */
export interface CertificateFields {
  readonly subject: string;
  readonly issuer: string;
  readonly keyId: string | null;
  readonly maySignLists: boolean;
  /** The distribution points at which the certificate's own CA lists it for all reasons. */
  readonly distributionPoints: readonly string[];
}

/** A decoded CRL. Times are in milliseconds since 1970. */
export interface RevocationList {
  readonly pem: string;
  readonly issuer: string;
  readonly issuerKeyId: string | null;
  readonly issuedAt: number;
  readonly expiresAt: number;
  /** See {@link serialOf}. */
  readonly serials: ReadonlySet<string>;
  /** Equal for the lists of a CA that replace each other. */
  readonly scope: string;
  readonly isDelta: boolean;
  readonly covers: "all" | "authorities" | "users";
  /** Null if the list is for all distribution points. */
  readonly distributionPoints: readonly string[] | null;
  /** Why the list cannot show that a certificate is valid, or null. */
  readonly unsupported: string | null;
  /** The arguments of `crypto.verify`. The algorithm is null if it is unknown. */
  readonly signature: { readonly algorithm: Algorithm | null; readonly data: Uint8Array; readonly value: Uint8Array };
}

type Algorithm = { readonly hash: string | null } & Omit<VerifyKeyObjectInput, "key">;

/** The hashes of RSA, ECDSA, DSA and EdDSA signatures (RFC 3279, 4055, 5758 and 8410). */
const signatureHashes: ReadonlyMap<string, string | null> = new Map([
  ["1.2.840.113549.1.1.5", "sha1"],
  ["1.2.840.113549.1.1.11", "sha256"],
  ["1.2.840.113549.1.1.12", "sha384"],
  ["1.2.840.113549.1.1.13", "sha512"],
  ["1.2.840.113549.1.1.14", "sha224"],
  ["1.2.840.10045.4.1", "sha1"],
  ["1.2.840.10045.4.3.1", "sha224"],
  ["1.2.840.10045.4.3.2", "sha256"],
  ["1.2.840.10045.4.3.3", "sha384"],
  ["1.2.840.10045.4.3.4", "sha512"],
  ["2.16.840.1.101.3.4.3.2", "sha256"],
  ["1.3.101.112", null],
  ["1.3.101.113", null],
]);

/** Tags of the universal class. */
const Tag = { integer: 2, sequence: 16 } as const;
const entriesPerStep = 50;

/** Returns a certificate's serial number in lower-case hexadecimal, without leading zeros. */
export function serialOf({ serialNumber }: Pick<X509Certificate, "serialNumber">): string {
  return serialNumber.toLowerCase().replace(/^(-?)0+(?=.)/, "$1");
}

/** Returns null if the library cannot decode the certificate. */
export function certificateFieldsOf({ raw }: X509Certificate): CertificateFields | null {
  const types = x509();
  try {
    const { subject, issuer, extensions } = parse(raw, types.Certificate).tbsCertificate;
    const usage = extensionOf(extensions, types.id_ce_keyUsage, types.KeyUsage);
    const keyId = extensionOf(extensions, types.id_ce_subjectKeyIdentifier, types.SubjectKeyIdentifier);
    const points = extensionOf(extensions, types.id_ce_cRLDistributionPoints, types.CRLDistributionPoints);
    return {
      subject: comparableName(subject),
      issuer: comparableName(issuer),
      keyId: keyId && hexOf(keyId.buffer),
      maySignLists: usage?.toJSON().includes("crlSign") ?? true,
      distributionPoints: [...(points ?? [])].flatMap(({ distributionPoint, reasons, cRLIssuer }) =>
        (reasons ?? cRLIssuer) === undefined ? (namesOf(distributionPoint) ?? []) : [],
      ),
    };
  } catch {
    // No CRL covers such a certificate.
    return null;
  }
}

/**
 * Decodes a PEM CRL. The entries are decoded one by one, because a whole large list would take gigabytes.
 * @throws Error if the CRL is malformed
 */
export function* decodeRevocationList(pem: string): Steps<RevocationList> {
  const [asn1, types] = [load("asn1js") as typeof Asn1, x509()];
  // Reads every header, because a new block for each takes most of the time.
  const block = new asn1.BaseBlock();
  const [data, algorithm, value] = elementsOf(Buffer.from(pem.replaceAll(/-----[^-]+-----/g, ""), "base64"), block);
  if (data === undefined || algorithm === undefined || value === undefined) throw new Error("no signature");
  const fields = [...elementsOf(data, block)];
  // RFC 5280 section 5.1: the signature algorithm and the issuer precede the entries.
  const [, , entries] = fields.filter((field) => headerOf(field, block).tag === Tag.sequence);
  const others = fields.filter((field) => field !== entries).map((field) => asn1.fromBER(field).result);
  const list = parse(new asn1.Sequence({ value: others }).toBER(), types.TBSCertList);
  const bits = asn1.fromBER(value).result;
  if (!(bits instanceof asn1.BitString) || !list.signature.isEqual(parse(algorithm, types.AlgorithmIdentifier)))
    throw new Error("invalid signature");
  const { serials, hasCritical } = yield* decodeEntries(entries === undefined ? [] : elementsOf(entries, block), block);
  const { crlExtensions: extensions = [] } = list;
  const point = extensionOf(extensions, types.id_ce_issuingDistributionPoint, types.IssuingDistributionPoint);
  const key = extensionOf(extensions, types.id_ce_authorityKeyIdentifier, types.AuthorityKeyIdentifier);
  const isDelta = extensions.some(({ extnID }) => extnID === types.id_ce_deltaCRLIndicator);
  const known = new Set([types.id_ce_issuingDistributionPoint, types.id_ce_authorityKeyIdentifier]);
  const signature = { algorithm: algorithmOf(list.signature), data, value: bits.valueBlock.valueHexView };
  const obstacles = {
    "a delta CRL": isDelta,
    "an indirect CRL": point?.indirectCRL,
    "limited to some reasons": point?.onlySomeReasons !== undefined,
    "limited to attribute certificates": point?.onlyContainsAttributeCerts,
    "a contradictory scope": point?.onlyContainsCACerts === true && point.onlyContainsUserCerts,
    "an unknown critical extension": hasCritical || extensions.some((one) => one.critical && !known.has(one.extnID)),
    "an unknown signature algorithm": signature.algorithm === null,
  };
  return {
    pem,
    issuer: comparableName(list.issuer),
    issuerKeyId: key?.keyIdentifier === undefined ? null : hexOf(key.keyIdentifier.buffer),
    issuedAt: list.thisUpdate.getTime().getTime(),
    expiresAt: list.nextUpdate?.getTime().getTime() ?? Infinity,
    serials,
    scope: `${isDelta} ${point === null ? "" : encodingOf(point)}`,
    isDelta,
    covers: point?.onlyContainsCACerts ? "authorities" : point?.onlyContainsUserCerts ? "users" : "all",
    distributionPoints: namesOf(point?.distributionPoint),
    unsupported: Object.entries(obstacles).find(([, applies]) => applies)?.[0] ?? null,
    signature,
  };
}

function* decodeEntries(
  entries: Iterable<Uint8Array>,
  block: Asn1.BaseBlock,
): Steps<{ readonly serials: Set<string>; readonly hasCritical: boolean }> {
  const { Extensions, CRLReason, CRLReasons, id_ce_cRLReasons } = x509();
  const serials = new Set<string>();
  // Most entries have the same few extensions.
  const removals = new Map<string, boolean>();
  let hasCritical = false;
  const isRemoval = (encoded: Uint8Array): boolean => {
    const key = hexOf(encoded);
    if (!removals.has(key)) {
      const extensions = parse(encoded, Extensions);
      hasCritical ||= extensions.some(({ critical }) => critical);
      removals.set(key, extensionOf(extensions, id_ce_cRLReasons, CRLReason)?.reason === CRLReasons.removeFromCRL);
    }
    return removals.get(key) === true;
  };
  let count = 0;
  for (const entry of entries) {
    if (++count % entriesPerStep === 0) yield;
    const [serial = new Uint8Array(), , extensions] = elementsOf(entry, block);
    const { start, tag } = headerOf(serial, block);
    if (tag !== Tag.integer) throw new Error("an entry has no serial number");
    if (extensions !== undefined && isRemoval(extensions)) continue;
    const bytes = serial.subarray(start);
    serials.add(BigInt.asIntN(bytes.length * 8, BigInt(`0x${hexOf(bytes)}`)).toString(16));
  }
  return { serials, hasCritical };
}

/** Yields the elements of a sequence without decoding their content. */
function* elementsOf(sequence: Uint8Array, block: Asn1.BaseBlock): Generator<Uint8Array> {
  const { start, end, tag } = headerOf(sequence, block);
  if (tag !== Tag.sequence) throw new Error("expected a sequence");
  for (let rest = sequence.subarray(start, end); rest.length > 0;) {
    const { end: length } = headerOf(rest, block);
    yield rest.subarray(0, length);
    rest = rest.subarray(length);
  }
}

function headerOf(bytes: Uint8Array, block: Asn1.BaseBlock): { start: number; end: number; tag: number | null } {
  const { idBlock, lenBlock } = block;
  const offset = idBlock.fromBER(bytes, 0, bytes.length);
  const start = offset < 0 ? offset : lenBlock.fromBER(bytes, offset, bytes.length - offset);
  const end = start + lenBlock.length;
  if (start < 0 || lenBlock.isIndefiniteForm || end > bytes.length) throw new Error("an element is truncated");
  return { start, end, tag: idBlock.tagClass === 1 ? idBlock.tagNumber : null };
}

function algorithmOf({ algorithm, parameters }: X509.AlgorithmIdentifier): Algorithm | null {
  const hash = signatureHashes.get(algorithm);
  if (hash !== undefined) return { hash };
  const rsa = load("@peculiar/asn1-rsa") as typeof Rsa;
  if (algorithm !== rsa.id_RSASSA_PSS || !parameters) return null;
  const { hashAlgorithm, maskGenAlgorithm: mask, saltLength } = parse(parameters, rsa.RsaSaPssParams);
  const names = ["sha1", "sha224", "sha256", "sha384", "sha512"] as const;
  const name = names.find((one) => rsa[one].algorithm === hashAlgorithm.algorithm);
  // node:crypto has one hash for the message and the mask.
  const maskHash = mask.parameters && parse(mask.parameters, x509().AlgorithmIdentifier).algorithm;
  if (name === undefined || maskHash !== hashAlgorithm.algorithm) return null;
  return { hash: name, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength };
}

/** As in OpenSSL, the string type, the case of ASCII letters and repeated spaces do not count. */
function comparableName(name: X509.Name): string {
  const textOf = ({ type, value }: X509.AttributeTypeAndValue): string =>
    `${type}=${value.toString().trim()}`.replaceAll(/ +/g, " ").replaceAll(/[A-Z]+/g, (text) => text.toLowerCase());
  return JSON.stringify(Array.from(name, (part) => Array.from(part, textOf).toSorted()));
}

function namesOf(point: X509.DistributionPointName | undefined): string[] | null {
  return point === undefined ? null : (point.fullName?.map(encodingOf) ?? [encodingOf(point)]);
}

function extensionOf<Value>(
  extensions: readonly X509.Extension[] | undefined,
  id: string,
  type: new () => Value,
): Value | null {
  const [first, second] = [...(extensions ?? [])].filter(({ extnID }) => extnID === id);
  if (second !== undefined) throw new Error("an extension is repeated");
  return first === undefined ? null : parse(first.extnValue.buffer, type);
}

function parse<Value>(bytes: Uint8Array | ArrayBuffer, type: new () => Value): Value {
  return (load("@peculiar/asn1-schema") as typeof Schema).AsnConvert.parse(bytes, type);
}

function encodingOf(value: object): string {
  return hexOf((load("@peculiar/asn1-schema") as typeof Schema).AsnConvert.serialize(value));
}

function hexOf(bytes: Uint8Array | ArrayBuffer): string {
  return Buffer.from(bytes instanceof Uint8Array ? bytes : new Uint8Array(bytes)).toString("hex");
}
