import type { JSONWebKeySet } from "jose";
import { createPublicKey } from "node:crypto";

import { isRecord } from "../grants.ts";
import { KeyFingerprints, keySetOf, type KnownKeys } from "./token-keys.ts";

const pemBlock = /-----BEGIN [A-Z ]+-----[^-]+-----END [A-Z ]+-----/g;

/** Maximum number of keys in a set. Leaves room for key rotation. */
const keysMax = 100;

/** A parsed key set and the number of its keys. */
export interface ReadKeys extends KnownKeys {
  /** The `kid` of each key that has one. */
  readonly identifiers: ReadonlySet<unknown>;
  readonly count: number;
}

/**
 * Parses a JSON Web Key Set (RFC 7517 section 5), or public keys and certificates in PEM. Errors never quote the input.
 */
export function readKeys(text: string): ReadKeys | { readonly wrong: string } {
  const set = text.trimStart().startsWith("{") ? readJson(text) : readPem(text);
  if ("wrong" in set) return set;
  const count = set.keys.length;
  if (count === 0) return { wrong: "it contains no key" };
  if (count > keysMax) return { wrong: `it contains ${count} keys, expected at most ${keysMax}` };
  try {
    const identifiers = new Set(set.keys.flatMap(({ kid }) => kid ?? []));
    return { keys: keySetOf(set), fingerprints: new KeyFingerprints(set), identifiers, count };
  } catch {
    // The library's error may quote the key set.
    return { wrong: "it is not a JSON Web Key Set" };
  }
}

function readJson(text: string): JSONWebKeySet | { readonly wrong: string } {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    // The parser's error would quote the input.
    return { wrong: "it is not JSON" };
  }
  if (!isRecord(value)) return { wrong: "it is not a JSON Web Key Set" };
  const keys: unknown = Array.isArray(value["keys"]) ? value["keys"] : [value];
  if (!Array.isArray(keys) || !keys.every(isPublicKey)) return { wrong: "it must contain only public keys" };
  return { keys };
}

/** Rejects secret and private keys, which must not be mixed with public keys. */
function isPublicKey(value: unknown): value is JSONWebKeySet["keys"][number] {
  return isRecord(value) && typeof value["kty"] === "string" && value["kty"] !== "oct" && value["d"] === undefined;
}

function readPem(text: string): JSONWebKeySet | { readonly wrong: string } {
  try {
    const keys = Array.from(text.matchAll(pemBlock), ([block]) => createPublicKey(block).export({ format: "jwk" }));
    return { keys };
  } catch {
    // OpenSSL's error adds no useful detail.
    return { wrong: "it must contain only public keys in PEM" };
  }
}
