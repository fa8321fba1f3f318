// The files in which a broker keeps the secrets of its users, whatever their formats are.

import { clientListeners, type Config, namedAuthenticators } from "../../foundation/config/mod.ts";
import { userKeyOfLine } from "./password-text.ts";
import { userKey } from "./password-users.ts";
import { parseScramLine } from "./scram/text.ts";

/** A file with one secret per line. */
export interface SecretFile {
  readonly path: string;
  readonly format: "passwords" | "scram" | "psk";
  /** The tenant of the listener that has these pre-shared keys. */
  readonly tenant?: string | undefined;
}

/** Returns the configured files. Password files come first. */
export function secretFilesOf(config: Config): SecretFile[] {
  const files = Array.from(passwordFilesOf(config).values(), (path): SecretFile => ({ path, format: "passwords" }));
  for (const { from } of namedAuthenticators(config)) {
    if (typeof from === "object" && from.scram !== null) files.push({ path: from.scram.file, format: "scram" });
  }
  for (const { settings } of clientListeners(config.listeners)) {
    if ("psk_file" in settings && settings.psk_file !== null && settings.use_identity_as_username === "psk")
      files.push({ path: settings.psk_file, format: "psk", tenant: settings.tenant ?? undefined });
  }
  return files;
}

/** Returns the configured password files by authenticator name. */
export function passwordFilesOf(config: Config): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const { name, from } of namedAuthenticators(config)) {
    const file =
      from === "auth" ? config.auth.password_file : typeof from === "string" ? null : from.password_file?.file;
    if (typeof file === "string") found.set(name, file);
  }
  return found;
}

/** Returns the `userKey` of a line, or null for a comment. */
export function keyOfLine(line: string, { format, tenant }: SecretFile): string | null {
  if (format === "passwords") return userKeyOfLine(line);
  if (format === "psk") return /^\s*[^#\s]/.test(line) ? userKey(line.split(":", 1).join().trim(), tenant) : null;
  const parsed = parseScramLine(line);
  return parsed === null || "wrong" in parsed ? null : userKey(parsed.userName, parsed.credential.tenant);
}
