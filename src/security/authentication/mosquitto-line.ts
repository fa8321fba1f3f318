import { base64Bytes } from "./base64.ts";
import { argon2id, type PasswordEntry, hashBytes, type PasswordHashing } from "./password-entry.ts";
import type { PasswordLine } from "./password-line.ts";

/** How the salt of a PBKDF2 hash of mosquitto-go-auth is written. */
export type SaltEncoding = "base64" | "utf-8";

const iterationsMax = 100_000_000;
const pbkdf2BytesMin = 12;

/** Bytes of an Argon2id hash: mosquitto_passwd writes 64, other programs 16 or 32. */
const argonBytesMin = 12;
const argonBytesMax = 1024;

/**
 * Parses one line of a mosquitto_passwd file. `user:$6$SALT$HASH` is SHA-512 of password and salt, and
 * `user:$7$ITERATIONS$SALT$HASH` is PBKDF2 with SHA-512; bytes are base64. Since mosquitto 2.1 the default is
 * `user:$argon2id$v=19$m=KIBIBYTES,t=PASSES,p=LANES$SALT$HASH`, without padding. The bcrypt and PBKDF2 hashes of
 * mosquitto-go-auth are accepted too.
 *
 * As in mosquitto, a user name cannot contain a colon, and whitespace around the name and the hash is trimmed. Text
 * after a second colon is ignored, as is a line without a colon, a name or a hash.
 */
export function parseMosquittoLine(line: string): PasswordLine {
  const text = line.trim();
  const [userName = "", hash = ""] = text.split(":", 2).map((part) => part.trim());
  if (text.startsWith("#") || userName === "" || hash === "") return { kind: "blank" };
  const entry = parseGoAuthHash(hash, "base64") ?? parseMosquittoHash(hash);
  return typeof entry === "string" ? { kind: "malformed", wrong: entry } : { kind: "user", userName, entry };
}

/** True for a mosquitto_passwd line, whose hash begins with `$` or `PBKDF2$`. Akasa's hashes contain no `$`. */
export function isMosquittoLine(line: string): boolean {
  return /^[^:]*:\s*(PBKDF2)?\$/.test(line);
}

/** Parses a hash. Returns the entry, or an error message that does not quote the input. */
export function parseMosquittoHash(text: string): PasswordEntry | string {
  const [before = "", kind = "", ...parts] = text.split("$");
  if (before !== "") return "the password is not hashed; run: mosquitto_passwd -U FILE";
  const hashing = hashingOf(kind, parts);
  if (typeof hashing === "string") return hashing;
  const [salt, hash] = parts.slice(-2).map((part) => base64Bytes(kind === "argon2id" ? padded(part) : part));
  if (!salt || !hash) return "salt and hash must be base64";
  const expected = hashBytes(hashing);
  const hasValidLength =
    hashing.kind === "argon2id"
      ? hash.length >= argonBytesMin && hash.length <= argonBytesMax
      : hash.length === expected;
  return hasValidLength ? { hashing, salt, hash } : `the hash has ${hash.length} bytes, expected ${expected}`;
}

function hashingOf(kind: string, parts: readonly string[]): PasswordHashing | string {
  switch (kind) {
    case "6":
      return parts.length === 2 ? { kind: "digest", digest: "sha512" } : "expected $6$SALT$HASH";
    case "7": {
      const iterations = /^[1-9]\d{0,9}$/.test(parts[0] ?? "") ? Number(parts[0]) : 0;
      if (parts.length !== 3 || iterations < 1 || iterations > iterationsMax) return "expected $7$ITERATIONS$SALT$HASH";
      return { kind: "pbkdf2", digest: "sha512", iterations };
    }
    case "argon2id": {
      const [, kibibytes, passes, lanes] = /^m=(\d{1,9}),t=(\d{1,9}),p=(\d{1,9})$/.exec(parts[1] ?? "") ?? [];
      const hashing = argon2id(Number(kibibytes), Number(passes), Number(lanes));
      if (parts.length !== 4 || parts[0] !== "v=19" || hashing === null) {
        return "expected $argon2id$v=19$m=KIBIBYTES,t=PASSES,p=LANES$SALT$HASH, with at most 256 MiB";
      }
      return hashing;
    }
    default:
      return "unknown kind of hash; expected $argon2id$, $7$ or $6$, as mosquitto_passwd writes";
  }
}

/** Parses a bcrypt or PBKDF2 hash of mosquitto-go-auth. Returns an error message, or null for another format. */
export function parseGoAuthHash(text: string, saltEncoding: SaltEncoding): PasswordEntry | string | null {
  if (text.startsWith("$2")) return parseBcrypt(text);
  return /^\$?pbkdf2[$-]/i.test(text) ? parsePbkdf2(text, saltEncoding) : null;
}

function parseBcrypt(text: string): PasswordEntry | string {
  const [, salt, cost, hash] = /^(\$2[aby]\$(0[4-9]|[1-3]\d)\$[./A-Za-z0-9]{22})([./A-Za-z0-9]{31})$/.exec(text) ?? [];
  if (salt === undefined || hash === undefined) return "expected $2a$, $2b$ or $2y$, the cost, and 53 characters";
  return { hashing: { kind: "bcrypt", cost: Number(cost) }, salt: Buffer.from(salt), hash: Buffer.from(hash) };
}

function parsePbkdf2(text: string, saltEncoding: SaltEncoding): PasswordEntry | string {
  const match =
    /^\$?PBKDF2\$(sha256|sha512)\$([1-9]\d{0,9})\$([^$]+)\$([^$]+)$/.exec(text) ??
    /^\$?pbkdf2-(sha256|sha512)\$(?:l=\d+,)?i=([1-9]\d{0,9})(?:,l=\d+)?\$([^$]+)\$([^$]+)$/.exec(text);
  if (match === null) return "expected PBKDF2$DIGEST$ITERATIONS$SALT$HASH or $pbkdf2-sha512$i=ITERATIONS$SALT$HASH";
  const [, digest, iterations, saltText = "", hashText = ""] = match;
  if (Number(iterations) > iterationsMax) return `expected at most ${iterationsMax} iterations`;
  const salt = saltEncoding === "utf-8" ? Buffer.from(saltText, "latin1") : base64Bytes(padded(saltText));
  if (salt === null) return "the salt is not base64; check salt_encoding";
  const hash = base64Bytes(padded(hashText));
  if (hash === null || hash.length < pbkdf2BytesMin)
    return `expected a hash of ${pbkdf2BytesMin} or more bytes in base64`;
  return {
    hashing: { kind: "pbkdf2", digest: digest === "sha256" ? "sha256" : "sha512", iterations: Number(iterations) },
    salt,
    hash,
  };
}

function padded(base64: string): string {
  return base64.padEnd(Math.ceil(base64.length / 4) * 4, "=");
}
