// Recognizes the hashes among imported passwords. A hash that was hashed again would lock its user out, and would
// itself work as the password.

import { parseStoredHash } from "./stored-hash.ts";
import { formatEntry, importedPrefix, parseEntry } from "./password-entry.ts";
import { parseFileEntry } from "./password-line.ts";

/** Text that the parser rejects is a damaged or unsupported hash if it begins like this. */
const hashFormats = [
  // crypt(3), htpasswd, mosquitto, passlib and the PHC string format
  /^\$(?:[1-9]|2[abxy]|g?y|apr1|md5|sha1|[AHPS]|(?:argon2|scrypt|pbkdf2|bcrypt|scram)[\w-]*)\$/,
  // mosquitto-go-auth, Django, Werkzeug and PostgreSQL
  /^(?:\$?pbkdf2|argon2|bcrypt|scrypt|scram-sha|md5|sha1|sha256|sha512)[\w:-]*\$.*\$/i,
  /^md5[\da-f]{32}$/,
  // LDAP, Dovecot and Spring Security
  /^\{(?:s?sha|s?md5|crypt|blf-crypt|bcrypt|scrypt|argon2|pbkdf2|scram)[\w.@-]*\}/i,
  // MySQL
  /^\*[\dA-F]{40}$/,
  // Akasa
  /^(?:generated|imported|sha(?:256|512)(?:-pkbdf2|-pbkdf2)?|scrypt|argon2id),/,
];

/** No hash is shorter, so a password such as `$5$bills` stays a password. */
const hashLengthMin = 24;

/** A hash as `importUsers` takes it, or an error message that does not quote the input. */
export type ImportedHash = { readonly passwordHash: string } | { readonly wrong: string };

/** Converts a hash for a password file. Returns null if the text is a password. */
export function importedHash(given: string): ImportedHash | null {
  const text = given.trim();
  const bare = text.startsWith(importedPrefix) ? text.slice(importedPrefix.length) : text;
  const entry = parseStoredHash(bare, "base64");
  if (typeof entry === "string") {
    const resemblesHash = text.length >= hashLengthMin && hashFormats.some((format) => format.test(text));
    return resemblesHash ? { wrong: entry } : null;
  }
  if (/\s/.test(text)) return { wrong: "a hash has no spaces" };
  // Akasa's own format is preferred, because every release reads it.
  const own = entry.hashing.kind === "bcrypt" || entry.hashing.kind === "emqx" ? "" : formatEntry(entry);
  if ("entry" in parseEntry(own)) return { passwordHash: own };
  const parsed = parseFileEntry(importedPrefix + bare);
  return "wrong" in parsed ? parsed : { passwordHash: importedPrefix + bare };
}
