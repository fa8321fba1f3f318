import { undecodable } from "../../foundation/base/mod.ts";
import { parseEmqxHash } from "./emqx-hash.ts";
import { isMosquittoLine, parseGoAuthHash, parseMosquittoHash } from "./mosquitto-line.ts";
import { formatEntry, importedPrefix, type ParsedEntry, parseEntry, type PasswordEntry } from "./password-entry.ts";

/** A line of a password file. */
export type PasswordLine =
  | { readonly kind: "user"; readonly userName: string; readonly entry: PasswordEntry }
  | { readonly kind: "blank" }
  | { readonly kind: "malformed"; readonly wrong: string };

/** Parses one line: `user:hash`, a comment that starts with `#`, or an empty line. */
export function parseLine(line: string): PasswordLine {
  const text = line.trim();
  if (text === "" || text.startsWith("#")) return { kind: "blank" };
  // Split at the last colon: a user name may contain colons, but base64 and algorithm names cannot.
  const colon = text.lastIndexOf(":");
  if (colon < 1) return { kind: "malformed", wrong: "expected USER:ALGORITHM,...,SALT,HASH" };
  const parsed = parseFileEntry(text.slice(colon + 1));
  if ("wrong" in parsed) return { kind: "malformed", wrong: parsed.wrong };
  return { kind: "user", userName: text.slice(0, colon), entry: parsed.entry };
}

/** Parses the part of a line after the colon, which may be an imported hash. */
export function parseFileEntry(text: string): ParsedEntry {
  return text.startsWith(importedPrefix)
    ? parseEntry(text.slice(importedPrefix.length), parseImported)
    : parseEntry(text);
}

function parseImported(imported: string): ParsedEntry {
  const entry = parseEmqxHash(imported) ?? parseGoAuthHash(imported, "base64") ?? parseMosquittoHash(imported);
  return typeof entry === "string" ? { wrong: entry } : { entry: { ...entry, imported } };
}

/** Formats the line for a user. */
export function formatLine(userName: string, entry: PasswordEntry): string {
  return `${userName}:${formatEntry(entry)}`;
}

/** Returns why the name is invalid in a password file, or null if it is valid. */
export function userNameProblem(userName: string): string | null {
  if (userName === "") return "a user name must not be empty";
  if (userName.trim() !== userName) return "a user name must not begin or end with a space";
  if (userName.startsWith("#")) return "a user name must not begin with #, which starts a comment in the password file";
  // The rest of the name would be read as a hash of mosquitto_passwd.
  if (isMosquittoLine(userName)) return "a user name must not have $ or PBKDF2$ after its first colon";
  // A terminal that does not use UTF-8 can produce such a name, which would make the file unreadable.
  if (userName.includes(undecodable) || !userName.isWellFormed()) return "a character of the user name is not UTF-8";
  // oxlint-disable-next-line no-control-regex -- matches control characters on purpose
  return /[\u0000-\u001f\u007f-\u009f]/.test(userName) ? "a user name must not contain control characters" : null;
}

/** RFC 5280 appendix A limits a common name to 64 characters, and small TLS libraries count bytes. */
const nameBytesMax = 64;

/** Returns why no device certificate can have this name, or null. */
export function deviceNameProblem(name: string): string | null {
  return Buffer.byteLength(name) > nameBytesMax ? `a name has at most ${nameBytesMax} bytes` : userNameProblem(name);
}
