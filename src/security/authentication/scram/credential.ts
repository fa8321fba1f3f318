import { randomBytes } from "node:crypto";

import { isTenantName, tenantNameRule } from "../../../foundation/base/mod.ts";
import { base64Bytes } from "../base64.ts";
import { digestLength } from "./digest-length.ts";
import { keysOf, saltedPassword, type ScramKeys } from "./keys.ts";
import { digestOf, isScramMechanism, type ScramMechanism } from "./mechanism.ts";

/** The stored credential of one user for one mechanism. */
export interface ScramCredential extends ScramKeys {
  readonly mechanism: ScramMechanism;
  readonly iterations: number;
  readonly salt: Buffer;
  /** The user's tenant, written as ` tenant=NAME` after the keys. */
  readonly tenant?: string;
}

/** The minimum that RFC 7677 allows. */
export const iterationsMin = 4096;
/** The largest 32-bit count. A client would need minutes for this many iterations. */
export const iterationsMax = 4_294_967_295;

const newSaltBytes = 16;

/** Creates a credential with a new salt. The hashing runs off the event loop. */
export async function newCredential(
  mechanism: ScramMechanism,
  password: Uint8Array,
  iterations: number,
): Promise<ScramCredential> {
  const digest = digestOf(mechanism);
  const salt = randomBytes(newSaltBytes);
  const salted = await saltedPassword(digest, password, salt, iterations);
  return { mechanism, iterations, salt, ...keysOf(digest, salted) };
}

/** Creates a credential from a salted password, as stored by the Rust original. */
export function credentialOf(
  mechanism: ScramMechanism,
  { salted, salt, iterations }: { salted: Uint8Array; salt: Buffer; iterations: number },
): ScramCredential {
  return { mechanism, iterations, salt, ...keysOf(digestOf(mechanism), salted) };
}

/** Formats a credential as `SCRAM-SHA-256$iterations:salt$storedKey:serverKey`, the format that PostgreSQL uses. */
export function formatCredential(credential: ScramCredential): string {
  const { mechanism, iterations, salt, storedKey, serverKey, tenant } = credential;
  const [s, stored, server] = [salt, storedKey, serverKey].map((bytes) => bytes.toString("base64"));
  return `${mechanism}$${iterations}:${s}$${stored}:${server}${tenant === undefined ? "" : ` tenant=${tenant}`}`;
}

/** Parses the output of {@link formatCredential}. Errors never quote the input. */
export function parseCredential(text: string): ScramCredential | { readonly wrong: string } {
  const attribute = /\stenant\s*=/.exec(text);
  if (attribute === null) return parseKeys(text);
  const tenant = text.slice(attribute.index + attribute[0].length).trim();
  if (!isTenantName(tenant)) return { wrong: `a tenant name has ${tenantNameRule}` };
  const keys = parseKeys(text.slice(0, attribute.index).trimEnd());
  return "wrong" in keys ? keys : { ...keys, tenant };
}

function parseKeys(text: string): ScramCredential | { readonly wrong: string } {
  const parts = /^([A-Z0-9-]+)\$(\d{1,10}):([^:$]+)\$([^:$]+):([^:$]+)$/.exec(text);
  if (parts === null) return { wrong: "expected USER:MECHANISM$ITERATIONS:SALT$STOREDKEY:SERVERKEY" };
  const [, mechanism = "", rounds = "", ...fields] = parts;
  if (!isScramMechanism(mechanism)) return { wrong: "unknown mechanism; expected SCRAM-SHA-256 or SCRAM-SHA-512" };
  const iterations = Number(rounds);
  if (iterations < iterationsMin || iterations > iterationsMax) {
    return { wrong: `expected ${iterationsMin} to ${iterationsMax} iterations` };
  }
  const [salt = null, storedKey = null, serverKey = null] = fields.map(base64Bytes);
  if (salt === null || storedKey === null || serverKey === null) return { wrong: "salt and keys must be base64" };
  const expected = digestLength(digestOf(mechanism));
  if (storedKey.length !== expected || serverKey.length !== expected) {
    return { wrong: `the keys of ${mechanism} have ${expected} bytes` };
  }
  return { mechanism, iterations, salt, storedKey, serverKey };
}
