// Parses the password hashes in a database or an import: the formats of mosquitto-go-auth, mosquitto, EMQX and Akasa.

import { nominalMilliseconds, type StoredHash } from "./checks/hash-cost.ts";
import { parseEmqxHash } from "./emqx-hash.ts";
import { parseGoAuthHash, parseMosquittoHash, type SaltEncoding } from "./mosquitto-line.ts";
import { parseEntry } from "./password-entry.ts";

/** Limits the time that one row can take from other logins. Allows bcrypt up to cost 15. */
const millisecondsMax = 5000;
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
  const foreign = parseEmqxHash(text) ?? parseGoAuthHash(text, saltEncoding);
  if (foreign !== null) return foreign;
  if (text.startsWith("$")) return parseMosquittoHash(text);
  const parsed = parseEntry(text);
  return "entry" in parsed ? parsed.entry : "expected a bcrypt, PBKDF2 or Argon2id hash";
}
