// A hash of EMQX in a password file: `imported,emqx,DIGEST,ITERATIONS,SALT,HASH`, with bytes in hexadecimal.

import { importedPrefix, type PasswordEntry } from "./password-entry.ts";

const digestBytes: ReadonlyMap<string, number> = new Map(
  Object.entries({ md5: 16, sha1: 20, sha224: 28, sha256: 32, sha384: 48, sha512: 64, ripemd160: 20 }),
);
const format = /^emqx,(\w+),(\d{1,7}),((?:[\da-f]{2}){0,256}),((?:[\da-f]{2}){12,256})$/i;

/** Returns the digest whose result has the length of a hash in hexadecimal, or null. */
export function emqxDigestOf(hash: string): string | null {
  return [...digestBytes].find(([, bytes]) => hash.length === 2 * bytes)?.[0] ?? null;
}

/** Formats a hash without validating it. @param iterations of PBKDF2; 0 for a single digest */
export function formatEmqxHash(digest: string, iterations: number, salt: Buffer, hash: string): string {
  return importedPrefix + ["emqx", digest, iterations, salt.toString("hex"), hash].join(",");
}

/** Returns the entry, an error message that does not quote the input, or null for another format. */
export function parseEmqxHash(text: string): PasswordEntry | string | null {
  if (!text.startsWith("emqx,")) return null;
  const [, digest = "", rounds, salt = "", hash = ""] = format.exec(text) ?? [];
  const [bytes, iterations] = [digestBytes.get(digest), Number(rounds)];
  if (bytes === undefined || (iterations === 0 && hash.length !== 2 * bytes))
    return "expected an MD5, SHA or PBKDF2 hash in hexadecimal";
  return {
    hashing: { kind: "emqx", digest, iterations },
    salt: Buffer.from(salt, "hex"),
    hash: Buffer.from(hash, "hex"),
  };
}
