import { createHash, createPublicKey, KeyObject } from "node:crypto";

import {
  createLocalJWKSet,
  type CryptoKey,
  errors,
  type JSONWebKeySet,
  jwtVerify,
  type JWTPayload,
  type JWTVerifyOptions,
} from "jose";

import type { WatchedFileDependencies } from "../../../foundation/base/mod.ts";
import type { TokenAlgorithm } from "./algorithms.ts";

/** Selects the public key that matches a token's header. */
export type KeySet = (
  ...args: Parameters<ReturnType<typeof createLocalJWKSet>>
) => ReturnType<ReturnType<typeof createLocalJWKSet>>;

/**
 * Creates a key set. Keys without an identifier, such as PEM keys, are tried if no key matches the token's `kid`.
 *
 * @throws errors.JWKSInvalid
 */
export function keySetOf(set: JSONWebKeySet): KeySet {
  const all = createLocalJWKSet(set);
  const unnamed = createLocalJWKSet({ keys: set.keys.filter(({ kid }) => kid === undefined) });
  return async (header, token) => {
    try {
      return await all(header, token);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey) || header?.kid === undefined) throw error;
      const { kid: _, ...rest } = header;
      return unnamed(rest, token);
    }
  };
}

/** A valid token. */
export interface VerifiedToken {
  readonly claims: JWTPayload;
  /** Identifies the key that verified the token; see {@link TokenKeys.has}. */
  readonly fingerprint: string;
}

/** A key set, with the fingerprints of its keys by their material. */
export interface KnownKeys {
  readonly keys: KeySet;
  readonly fingerprints: KeyFingerprints;
}

/** Identifies the keys of a set by their material, because an issuer may reuse or change a `kid`. */
export class KeyFingerprints {
  readonly #all = new Set<string>();
  readonly #ofImported = new WeakMap<CryptoKey, string>();

  constructor(set: JSONWebKeySet) {
    for (const key of set.keys) {
      try {
        this.#all.add(fingerprintOf(createPublicKey({ key, format: "jwk" })));
      } catch {
        // A key of an unknown type verifies no token.
      }
    }
  }

  has(fingerprint: string): boolean {
    return this.#all.has(fingerprint);
  }

  /** Returns the fingerprint of a key that the library has imported from the set. */
  of(key: CryptoKey): string {
    const fingerprint = this.#ofImported.get(key) ?? fingerprintOf(KeyObject.from(key));
    this.#ofImported.set(key, fingerprint);
    this.#all.add(fingerprint);
    return fingerprint;
  }
}

function fingerprintOf(key: KeyObject): string {
  return createHash("sha256")
    .update(key.export({ type: "spki", format: "der" }))
    .digest("base64");
}

/** The keys cannot be fetched, so a token can be neither accepted nor blamed. */
export class KeysUnavailableError extends Error {
  override readonly name = "KeysUnavailableError";
}

/** The token names an unknown key, and the keys were fetched too recently to ask whether the issuer has added it. */
export class KeyNotFetchedError extends errors.JWKSNoMatchingKey {}

/** Dependencies of the sources of keys. */
export interface TokenKeyDependencies extends WatchedFileDependencies {
  /** Called after the keys have changed. */
  readonly onChange?: () => void;
}

/** A source of verification keys. */
export interface TokenKeys {
  /**
   * The algorithms that these keys may verify. Secrets and public keys never mix, which prevents algorithm confusion.
   */
  readonly algorithms: readonly TokenAlgorithm[];
  /**
   * Verifies a token's signature and time claims, and returns its claims.
   *
   * @throws errors.JOSEError if the token is invalid; KeysUnavailableError
   */
  verify(token: string, options: JWTVerifyOptions): Promise<VerifiedToken>;
  /** True while the key with this fingerprint is trusted. */
  has(fingerprint: string): boolean;
  /** Refreshes the keys immediately. */
  reload(): Promise<void>;
  close(): void;
}

/**
 * Verifies a token with the key that its header selects. If several keys match the header, tries each in turn.
 *
 * @throws errors.JOSEError
 */
export async function verifyWithSet(
  token: string,
  { keys, fingerprints }: KnownKeys,
  options: JWTVerifyOptions,
): Promise<VerifiedToken> {
  let used: { readonly payload: JWTPayload; readonly key: CryptoKey };
  try {
    used = await jwtVerify<JWTPayload, CryptoKey>(token, keys, options);
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
    used = await verifyWithAny(token, error, options);
  }
  return { claims: used.payload, fingerprint: fingerprints.of(used.key) };
}

async function verifyWithAny(
  token: string,
  candidates: AsyncIterable<CryptoKey>,
  options: JWTVerifyOptions,
): Promise<{ readonly payload: JWTPayload; readonly key: CryptoKey }> {
  for await (const key of candidates) {
    try {
      return { payload: (await jwtVerify(token, key, options)).payload, key };
    } catch (error) {
      if (!(error instanceof errors.JWSSignatureVerificationFailed)) throw error;
    }
  }
  throw new errors.JWSSignatureVerificationFailed();
}
