import { createHash, randomBytes } from "node:crypto";
import {
  AkasaError,
  isTenantName,
  loadTextFile,
  tenantNameRule,
  type TextFileOptions,
} from "../../../foundation/base/mod.ts";
import { isRole, type Role, roles } from "./role.ts";

/** The owner of a key. */
export interface KeyOwner {
  readonly name: string;
  readonly role: Role;
  /** The only tenant that the account can access. Absent: the whole broker. */
  readonly tenant?: string;
  /** True if an authenticating proxy has logged the user in. */
  readonly viaProxy?: boolean;
}

/** API keys by SHA-256 hash, as stored in the key file. */
export type ApiKeys = ReadonlyMap<string, KeyOwner>;

/** A name has no colon, as Basic authentication sends `NAME:KEY`. */
export const keyNamePattern: RegExp = /^[A-Za-z0-9._@-]{1,64}$/;

/** Generates a key and its line for the key file. The key itself is never stored. */
export function makeApiKey(name: string, role: Role, tenant?: string): { readonly key: string; readonly line: string } {
  if (!keyNamePattern.test(name)) {
    throw new AkasaError(
      "config_invalid",
      `"${name}": expected 1 to 64 letters, digits, dots, hyphens, @ or underscores`,
    );
  }
  if (tenant !== undefined && !isTenantName(tenant)) {
    throw new AkasaError("config_invalid", `a tenant name has ${tenantNameRule}`);
  }
  // 256 random bits cannot be brute-forced, so a fast hash is sufficient.
  const key = randomBytes(32).toString("base64url");
  return { key, line: apiKeyLine({ name, role, ...(tenant === undefined ? {} : { tenant }) }, hashOfKey(key)) };
}

/** Formats a line of the key file. */
export function apiKeyLine({ name, role, tenant }: KeyOwner, hash: string): string {
  return `${name}:${role}:${hash}${tenant === undefined ? "" : `:${tenant}`}`;
}

export function hashOfKey(key: string): string {
  return createHash("sha256").update(key).digest("hex");
}

/**
 * Parses a key file with one `NAME:ROLE:SHA-256` or `NAME:ROLE:SHA-256:TENANT` entry per line.
 * Empty lines and lines starting with # are ignored.
 * @throws AkasaError `config_invalid` with the line number
 */
export function parseApiKeys(text: string, path: string): ApiKeys {
  const keys = new Map<string, KeyOwner>();
  const lines = text.split(/\r\n|\n|\r/);
  for (const [index, line] of lines.entries()) {
    const entry = line.trim();
    if (entry === "" || entry.startsWith("#")) continue;
    const [name = "", role = "", hash = "", tenant, ...rest] = entry.split(":");
    const where = `${path}, line ${index + 1}`;
    if (
      !keyNamePattern.test(name) ||
      !/^[0-9a-f]{64}$/i.test(hash) ||
      rest.length > 0 ||
      (tenant !== undefined && !isTenantName(tenant))
    ) {
      throw new AkasaError("config_invalid", `${where}: expected NAME:ROLE:HASH, as akasa api-keys create writes it`);
    }
    if (!isRole(role)) throw new AkasaError("config_invalid", `${where}: the role is one of ${roles.join(", ")}`);
    keys.set(hash.toLowerCase(), { name, role, ...(tenant === undefined ? {} : { tenant }) });
  }
  return keys;
}

/** Read options for the key file. */
export const keyFileOptions: TextFileOptions = {
  missing: "create it with akasa api-keys create",
  bytesMax: 1024 * 1024,
};

/** @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed`, `config_invalid` */
export async function readApiKeys(path: string): Promise<ApiKeys> {
  return parseApiKeys(await loadTextFile(path, keyFileOptions), path);
}
