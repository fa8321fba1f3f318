// The stored form of a password: hash parameters, their limits, and the text format used in password files.

import { assert, isTenantName, tenantNameRule } from "../../foundation/base/mod.ts";

/** A hash algorithm and its parameters. */
export type PasswordHashing =
  | { readonly kind: "digest"; readonly digest: Digest }
  /** Salted SHA-256 of a secret from `generateSecret`, which is too long to guess at any speed. */
  | { readonly kind: "generated" }
  | { readonly kind: "pbkdf2"; readonly digest: Digest; readonly iterations: number }
  | { readonly kind: "scrypt"; readonly cost: number; readonly blockSize: number; readonly parallelization: number }
  | {
      readonly kind: "argon2id";
      readonly kibibytes: number;
      readonly passes: number;
      readonly parallelization: number;
    };

/** An algorithm that Akasa can check. It writes no bcrypt hashes; their `salt` and `hash` are two parts of one text. */
export type StoredHashing =
  | PasswordHashing
  | { readonly kind: "bcrypt"; readonly cost: number }
  /** PBKDF2, or with 0 iterations one digest that has the salt before or after the password. */
  | { readonly kind: "emqx"; readonly digest: string; readonly iterations: number };

/** The digests a password file may name. */
export type Digest = "sha256" | "sha512";

/** A stored password. */
export interface PasswordEntry {
  readonly hashing: StoredHashing;
  readonly salt: Buffer;
  readonly hash: Buffer;
  /** The user's tenant, written as ` tenant=NAME` after the hash. */
  readonly tenant?: string;
  /** The hash as another program wrote it, if Akasa's format cannot express it. */
  readonly imported?: string;
}

/** Precedes {@link PasswordEntry.imported} in a password file. */
export const importedPrefix = "imported,";

/** Minimum salt size, which is the size that the Rust original writes. */
export const saltBytesMin = 12;
/** Bytes of salt in a new entry. */
export const saltBytes = 16;

/** OWASP's minimum PBKDF2 iterations for each digest. */
export const recommendedIterations = { sha256: 600_000, sha512: 210_000 } as const;
/** OWASP's minimum for scrypt: the product of cost, block size and parallelization. */
const recommendedScryptWork = 16_384 * 8 * 5;

/** OWASP's minimum for bcrypt. */
const recommendedBcryptCost = 10;

const iterationsMax = 100_000_000;
/** Maximum memory for hashing one password, in bytes. */
const memoryMax = 256 * 1024 * 1024;
const passesMax = 1000;
/** OWASP's minimum for Argon2id: the product of memory in KiB and passes. */
const recommendedArgonWork = 7168 * 5;

/** The size of the hash, in bytes. */
export function hashBytes(hashing: PasswordHashing): number {
  switch (hashing.kind) {
    case "scrypt":
    case "generated":
      return 32;
    // The size that mosquitto_passwd writes.
    case "argon2id":
      return 64;
    default:
      return hashing.digest === "sha256" ? 32 : 64;
  }
}

/** Returns Argon2id parameters, or null if a value is out of range. */
export function argon2id(kibibytes: number, passes: number, parallelization: number): PasswordHashing | null {
  const affordable = kibibytes * 1024 <= memoryMax && passes <= passesMax && parallelization <= 64;
  const possible = passes >= 1 && parallelization >= 1 && kibibytes >= 8 * parallelization;
  return affordable && possible ? { kind: "argon2id", kibibytes, passes, parallelization } : null;
}

/** True if the hash is weaker than OWASP recommends. */
export function isWeakHash(hashing: StoredHashing): boolean {
  switch (hashing.kind) {
    case "bcrypt":
      return hashing.cost < recommendedBcryptCost;
    case "emqx":
      return hashing.iterations < recommendedIterations.sha256;
    case "digest":
      return true;
    case "generated":
      return false;
    case "pbkdf2":
      return hashing.iterations < recommendedIterations[hashing.digest];
    case "scrypt":
      return hashing.cost * hashing.blockSize * hashing.parallelization < recommendedScryptWork;
    case "argon2id":
      return hashing.kibibytes * hashing.passes < recommendedArgonWork;
  }
}

/** Formats the part of a line after the colon: comma-separated fields, with bytes in unpadded base64. */
export function formatEntry(entry: PasswordEntry): string {
  return entry.tenant === undefined ? formatHash(entry) : `${formatHash(entry)} tenant=${entry.tenant}`;
}

function formatHash({ hashing, salt, hash, imported }: PasswordEntry): string {
  if (imported !== undefined) return importedPrefix + imported;
  assert(hashing.kind !== "bcrypt" && hashing.kind !== "emqx", "only imported entries use these hashes");
  return [...hashingFields(hashing), unpadded(salt), unpadded(hash)].join(",");
}

function hashingFields(hashing: PasswordHashing): (string | number)[] {
  switch (hashing.kind) {
    case "digest":
      return [hashing.digest];
    case "generated":
      return ["generated"];
    // The Rust original uses this spelling in its files and on its command line.
    case "pbkdf2":
      return [`${hashing.digest}-pkbdf2`, hashing.iterations];
    case "scrypt":
      return ["scrypt", hashing.cost, hashing.blockSize, hashing.parallelization];
    case "argon2id":
      return ["argon2id", hashing.kibibytes, hashing.passes, hashing.parallelization];
  }
}

/** An entry, or an error message that does not quote the input. */
export type ParsedEntry = { readonly entry: PasswordEntry } | { readonly wrong: string };

/**
 * Parses an entry written by {@link formatEntry} or by the Rust original.
 * @param parseHash parses the part before the tenant
 */
export function parseEntry(text: string, parseHash: (text: string) => ParsedEntry = parseOwnHash): ParsedEntry {
  const attribute = /\stenant\s*=/.exec(text);
  if (attribute === null) return parseHash(text);
  const tenant = text.slice(attribute.index + attribute[0].length).trim();
  if (!isTenantName(tenant)) return { wrong: `a tenant name has ${tenantNameRule}` };
  const parsed = parseHash(text.slice(0, attribute.index).trimEnd());
  return "wrong" in parsed ? parsed : { entry: { ...parsed.entry, tenant } };
}

function parseOwnHash(text: string): ParsedEntry {
  const parts = text.split(",");
  const name = parts[0] ?? "";
  const numbers = parts.slice(1, -2);
  const hashing = parseHashing(name, numbers);
  if (typeof hashing === "string") return { wrong: hashing };
  const salt = decoded(parts.at(-2) ?? "");
  if (salt === null) return { wrong: "the salt is not base64" };
  if (salt.length < saltBytesMin)
    return { wrong: `the salt has ${salt.length} bytes, expected at least ${saltBytesMin}` };
  const hash = decoded(parts.at(-1) ?? "");
  if (hash === null) return { wrong: "the hash is not base64" };
  const expected = hashBytes(hashing);
  if (hash.length !== expected) return { wrong: `the hash has ${hash.length} bytes, expected ${expected}` };
  return { entry: { hashing, salt, hash } };
}

function parseHashing(name: string, numbers: readonly string[]): PasswordHashing | string {
  const values = numbers.map((text) => (/^[1-9]\d{0,9}$/.test(text) ? Number(text) : 0));
  const [first = 0, second = 0, third = 0] = values;
  const hasCount = (count: number): boolean => numbers.length === count;
  switch (name) {
    case "generated":
      return hasCount(0) ? { kind: "generated" } : "expected generated,SALT,HASH";
    case "sha256":
    case "sha512":
      return hasCount(0) ? { kind: "digest", digest: name } : `expected ${name},SALT,HASH`;
    case "sha256-pkbdf2":
    case "sha512-pkbdf2": {
      if (!hasCount(1)) return `expected ${name},ITERATIONS,SALT,HASH`;
      if (first < 1 || first > iterationsMax) return `expected 1 to ${iterationsMax} iterations`;
      return { kind: "pbkdf2", digest: name === "sha256-pkbdf2" ? "sha256" : "sha512", iterations: first };
    }
    case "scrypt": {
      if (!hasCount(3)) return "expected scrypt,COST,BLOCKSIZE,PARALLELIZATION,SALT,HASH";
      const powerOfTwo = first > 1 && Number.isInteger(Math.log2(first));
      const affordable = 128 * first * second <= memoryMax && third <= 64;
      if (!powerOfTwo || second < 1 || third < 1 || !affordable) return "the scrypt parameters are out of range";
      return { kind: "scrypt", cost: first, blockSize: second, parallelization: third };
    }
    case "argon2id": {
      if (!hasCount(3)) return "expected argon2id,KIBIBYTES,PASSES,PARALLELIZATION,SALT,HASH";
      return argon2id(first, second, third) ?? "the argon2id parameters are out of range";
    }
    default:
      return "unknown algorithm; expected sha256, sha512, sha256-pkbdf2, sha512-pkbdf2, scrypt or argon2id";
  }
}

function unpadded(bytes: Buffer): string {
  return bytes.toString("base64").replace(/=+$/, "");
}

/** Decodes unpadded standard base64. Returns null for invalid input, which Buffer.from would silently skip. */
function decoded(text: string): Buffer | null {
  const bytes = Buffer.from(text, "base64");
  return text !== "" && unpadded(bytes) === text ? bytes : null;
}
