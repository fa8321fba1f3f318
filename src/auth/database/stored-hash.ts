// Parses the password hashes in a database: the formats of mosquitto-go-auth, of mosquitto and of Akasa.

import { base64Bytes } from "../base64.ts";
import { nominalMilliseconds, type StoredHash } from "../checks/hash-cost.ts";
import { parseMosquittoHash } from "../mosquitto-line.ts";
import { parseEntry } from "../password-entry.ts";

/** How the salt of a PBKDF2 hash is written. */
export type SaltEncoding = "base64" | "utf-8";

/** Limits the time that one row can take from other logins. Allows bcrypt up to cost 15. */
const millisecondsMax = 5000;
const pbkdf2BytesMin = 12;
const argonSaltBytesMin = 8;

/** Returns the hash, or an error message that does not quote the input. */
export function parseStoredHash(value: unknown, saltEncoding: SaltEncoding): StoredHash | string {
  if (typeof value !== "string" && !(value instanceof Uint8Array)) return "the password hash is not text";
  // One character for each byte, because an unencoded salt need not be valid UTF-8.
  const stored = parseText(Buffer.from(value).toString("latin1").trim(), saltEncoding);
  if (typeof stored === "string") return stored;
  if (stored.hashing.kind === "argon2id" && stored.salt.length < argonSaltBytesMin) return "the salt is too short";
  return nominalMilliseconds(stored) > millisecondsMax ? "the cost of the hash is above the limit" : stored;
}

function parseText(text: string, saltEncoding: SaltEncoding): StoredHash | string {
  if (text.startsWith("$2")) return parseBcrypt(text);
  if (/^\$?pbkdf2[$-]/i.test(text)) return parsePbkdf2(text, saltEncoding);
  if (text.startsWith("$")) return parseMosquittoHash(text);
  const parsed = parseEntry(text);
  return "entry" in parsed ? parsed.entry : "expected a bcrypt, PBKDF2 or Argon2id hash";
}

function parseBcrypt(text: string): StoredHash | string {
  const [, salt, cost, hash] = /^(\$2[aby]\$(0[4-9]|[1-3]\d)\$[./A-Za-z0-9]{22})([./A-Za-z0-9]{31})$/.exec(text) ?? [];
  if (salt === undefined || hash === undefined) return "expected $2a$, $2b$ or $2y$, the cost, and 53 characters";
  return { hashing: { kind: "bcrypt", cost: Number(cost) }, salt: Buffer.from(salt), hash: Buffer.from(hash) };
}

function parsePbkdf2(text: string, saltEncoding: SaltEncoding): StoredHash | string {
  const match =
    /^\$?PBKDF2\$(sha256|sha512)\$([1-9]\d{0,9})\$([^$]+)\$([^$]+)$/.exec(text) ??
    /^\$?pbkdf2-(sha256|sha512)\$(?:l=\d+,)?i=([1-9]\d{0,9})(?:,l=\d+)?\$([^$]+)\$([^$]+)$/.exec(text);
  if (match === null) return "expected PBKDF2$DIGEST$ITERATIONS$SALT$HASH or $pbkdf2-sha512$i=ITERATIONS$SALT$HASH";
  const [, digest, iterations, saltText = "", hashText = ""] = match;
  const salt = saltEncoding === "utf-8" ? Buffer.from(saltText, "latin1") : decoded(saltText);
  if (salt === null) return "the salt is not base64; check salt_encoding";
  const hash = decoded(hashText);
  if (hash === null || hash.length < pbkdf2BytesMin)
    return `expected a hash of ${pbkdf2BytesMin} or more bytes in base64`;
  return {
    hashing: { kind: "pbkdf2", digest: digest === "sha256" ? "sha256" : "sha512", iterations: Number(iterations) },
    salt,
    hash,
  };
}

function decoded(base64: string): Buffer | null {
  return base64Bytes(base64.padEnd(Math.ceil(base64.length / 4) * 4, "="));
}
