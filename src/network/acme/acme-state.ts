// What a broker remembers about its certificate, and when the next order is due.

import { createHash, createPrivateKey, generateKeyPairSync, X509Certificate } from "node:crypto";
import { type AcmeConfig, acmeDomainsOf } from "../../foundation/config/mod.ts";

/** A certificate from the CA. Times are milliseconds since 1970. */
export interface IssuedCertificate {
  /** The private key and the chain. They are in one file, so that a listener never reads half of a renewal. */
  readonly pem: string;
  readonly issuedAt: number;
  readonly expiresAt: number;
  readonly renewAt: number;
}

/** The response that a CA expects for one name. */
export interface Challenge {
  /** Without the `*.` of a wildcard. */
  readonly domain: string;
  readonly token: string;
  /** The body for http-01, the value of the TXT record for dns-01, or a key and its certificate for tls-alpn-01. */
  readonly response: string;
}

/** An order in progress. It is also the lock that keeps other nodes from ordering. */
export interface Order {
  /** Identifies the process that orders. */
  readonly owner: string;
  /** Grows while the owner is alive. */
  readonly heartbeat: number;
  readonly challenges: readonly Challenge[];
  /** The nodes that respond to the challenges. */
  readonly readyNodes: readonly string[];
}

/** The attempts since the last success. An attempt counts when it begins, so that a crash loop backs off too. */
export interface Attempts {
  readonly count: number;
  readonly lastAt: number;
  readonly retryAt: number;
  /** The end of a rate limit that the CA has announced; 0 if there is none. */
  readonly limitedUntil: number;
  /** The number of attempts that have ended with an error. */
  readonly failures: number;
}

/** The state of one certificate. */
export interface AcmeState {
  /** See {@link certificateIdOf}. */
  readonly id: string;
  readonly accountKey: string;
  readonly certificate: IssuedCertificate | null;
  readonly attempts: Attempts | null;
  readonly order: Order | null;
}

/** Identifies the settings whose change needs a new certificate. */
export function certificateIdOf(config: AcmeConfig): string {
  return digestOf([config.directory, config.key_type, acmeDomainsOf(config).toSorted()]);
}

/** A short hash of a JSON value. */
export function digestOf(value: unknown): string {
  return createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, 32);
}

/** Returns the saved state if it is for this certificate. Otherwise only the account is kept. */
export function initialState(id: string, saved: AcmeState | null): AcmeState {
  if (saved?.id === id) return saved;
  return { id, accountKey: saved?.accountKey ?? newKey("ecdsa"), certificate: null, attempts: null, order: null };
}

/** Returns a new private key as PEM. */
export function newKey(type: AcmeConfig["key_type"]): string {
  const { privateKey } =
    type === "rsa"
      ? generateKeyPairSync("rsa", { modulusLength: 2048 })
      : generateKeyPairSync("ec", { namedCurve: "P-256" });
  return privateKey.export({ type: "pkcs8", format: "pem" });
}

/**
 * Checks a key with its chain. Renewal is due after two thirds of the lifetime, whatever lifetime the CA has chosen.
 * @throws Error if the certificate is not for the key or lacks a name, or if a listener could not load the chain
 */
export function issuedCertificateOf(pem: string, domains: readonly string[]): IssuedCertificate {
  const [leaf] = pem
    .split(/(?=-----BEGIN CERTIFICATE-----)/)
    .slice(1)
    .map(chainEntryOf);
  if (leaf === undefined) throw new Error("the response contains no certificate");
  if (!leaf.checkPrivateKey(createPrivateKey(pem))) throw new Error("the certificate is for another key");
  const names = leaf.subjectAltName?.toLowerCase().split(", ") ?? [];
  const missing = domains.find((domain) => !names.includes(`dns:${domain}`));
  if (missing !== undefined) throw new Error(`the certificate is not valid for ${missing}`);
  const [issuedAt, expiresAt] = [leaf.validFromDate.getTime(), leaf.validToDate.getTime()];
  return { pem, issuedAt, expiresAt, renewAt: Math.round(issuedAt + ((expiresAt - issuedAt) * 2) / 3) };
}

function chainEntryOf(block: string): X509Certificate {
  try {
    return new X509Certificate(block);
  } catch (cause) {
    throw new Error("a certificate of the chain cannot be read", { cause });
  }
}

/**
 * Returns when the next order is due, in milliseconds since 1970.
 * @param backoffMillisecondsMax shortens the backoff, but not a rate limit of the CA
 */
export function nextOrderAt({ certificate, attempts }: AcmeState, now: number, backoffMillisecondsMax: number): number {
  const renewAt = certificate?.renewAt ?? 0;
  // An attempt in the far future was recorded with a wrong clock.
  if (attempts === null || attempts.lastAt > now + 3_600_000) return renewAt;
  const retryAt = Math.min(attempts.retryAt, attempts.lastAt + backoffMillisecondsMax);
  return Math.max(renewAt, retryAt, attempts.limitedUntil);
}
