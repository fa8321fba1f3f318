import {
  finishNow,
  isTenantName,
  readTextFile,
  tenantNameRule,
  type TextFileOptions,
  AkasaError,
} from "../base/mod.ts";
import type { PasswordEntry } from "./password-entry.ts";
import { generateSecret } from "./password-hash.ts";
import { userNameProblem } from "./password-line.ts";
import { parsePasswords, type PasswordFormat, withoutUser, withUser, withUsers } from "./password-text.ts";
import { changeUserFile, type FileMode, userFileOptions } from "./user-file.ts";

/** A user to add to a password file. */
export interface NewUser {
  readonly userName: string;
  readonly entry: PasswordEntry;
  readonly mode: FileMode;
}

const missing =
  "there is no such password file; create it with: akasa insert-password --create --path FILE --username NAME";

/** Read options for password files. */
export const passwordFileOptions: TextFileOptions = userFileOptions(missing);

/**
 * Adds a user to a password file, or changes the user's password.
 *
 * @returns the number of other users in the file
 * @throws AkasaError `usage` for an invalid name, `file_missing`, `file_malformed` (the file is not modified),
 * `file_unreadable`, `file_unwritable`.
 */
export function insertUser(path: string, { userName, entry, mode }: NewUser): number {
  const problem = userNameProblem(userName);
  if (problem !== null) throw new AkasaError("usage", problem);
  if (entry.tenant !== undefined && !isTenantName(entry.tenant)) {
    throw new AkasaError("usage", `a tenant name has ${tenantNameRule}`);
  }
  let others = 0;
  changeUserFile({ path, mode, missing, keepsInvalidBytes: true }, (text) => {
    const users = finishNow(parsePasswords(text, path));
    others = users.size - (users.get(userName) === null ? 0 : 1);
    return withUser(text, userName, entry);
  });
  return others;
}

/**
 * Removes a user from a password file. Returns false if the user does not exist.
 *
 * @throws AkasaError as {@link insertUser}.
 */
export function removeUser(path: string, userName: string): boolean {
  let isRemoved = false;
  changeUserFile({ path, mode: "change", missing, keepsInvalidBytes: true }, (text) => {
    finishNow(parsePasswords(text, path));
    const after = withoutUser(text, userName);
    isRemoved = after !== null;
    return after;
  });
  return isRemoved;
}

/** The users to remove from a password file, and the users to add or replace afterwards. */
export interface UserChanges {
  readonly remove: readonly string[];
  readonly put: ReadonlyMap<string, PasswordEntry>;
}

/**
 * Makes one atomic change that depends on the existing users.
 *
 * @param decide returns null to leave the file as it is
 * @throws AkasaError as {@link insertUser}.
 */
export function changeUsers(
  path: string,
  decide: (entryOf: (userName: string) => PasswordEntry | null) => UserChanges | null,
  mode: FileMode = "change",
): void {
  changeUserFile({ path, mode, missing, keepsInvalidBytes: true }, (text) => {
    const users = finishNow(parsePasswords(text, path));
    const changes = decide((userName) => users.get(userName));
    if (changes === null) return null;
    const problem = changes.put.size === 0 ? null : wantedUsersProblem(Array.from(changes.put, toWantedUser));
    if (problem !== null) throw new AkasaError("usage", problem);
    const rest = changes.remove.reduce((kept, userName) => withoutUser(kept, userName) ?? kept, text);
    return withUsers(rest, changes.put);
  });
}

function toWantedUser([userName, { tenant }]: readonly [string, PasswordEntry]): WantedUser {
  return tenant === undefined ? { userName } : { userName, tenant };
}

/** A user for which a secret is generated. */
export interface WantedUser {
  readonly userName: string;
  readonly tenant?: string;
}

/** A user with its new secret, which is stored only as a hash. */
export interface GeneratedUser extends WantedUser {
  readonly secret: string;
}

/** Arguments of {@link generateUsers}. */
export interface UserGeneration {
  readonly users: readonly WantedUser[];
  /** False: if a user exists, nothing is changed. */
  readonly overwrite: boolean;
  readonly mode: FileMode;
}

/** The new users, or the first user that already exists. */
export type GenerationResult =
  | { readonly ok: true; readonly users: readonly GeneratedUser[] }
  | { readonly ok: false; readonly existing: string };

/** Returns why the users cannot be added to a password file, or null. */
export function wantedUsersProblem(users: readonly WantedUser[]): string | null {
  if (users.length === 0) return "expected at least one user name";
  const seen = new Set<string>();
  for (const { userName, tenant } of users) {
    let problem = seen.has(userName) ? "the name occurs twice" : userNameProblem(userName);
    if (Buffer.byteLength(userName) > 65_535) problem = "a user name has at most 65535 bytes";
    if (tenant !== undefined && !isTenantName(tenant)) problem = `a tenant name has ${tenantNameRule}`;
    if (problem !== null) return `user ${JSON.stringify(userName.slice(0, 100))}: ${problem}`;
    seen.add(userName);
  }
  return null;
}

/**
 * Adds users with generated secrets in one atomic change.
 *
 * @throws AkasaError as {@link insertUser}.
 */
export function generateUsers(path: string, { users, overwrite, mode }: UserGeneration): GenerationResult {
  const problem = wantedUsersProblem(users);
  if (problem !== null) throw new AkasaError("usage", problem);
  const generated: GeneratedUser[] = [];
  let existing: string | undefined;
  changeUserFile({ path, mode, missing, keepsInvalidBytes: true }, (text) => {
    const known = finishNow(parsePasswords(text, path));
    existing = overwrite ? undefined : users.find(({ userName }) => known.get(userName) !== null)?.userName;
    if (existing !== undefined) return null;
    const entries = new Map<string, PasswordEntry>();
    for (const { userName, tenant = known.get(userName)?.tenant } of users) {
      const { secret, entry } = generateSecret();
      const attributes = tenant === undefined ? {} : { tenant };
      entries.set(userName, { ...entry, ...attributes });
      generated.push({ userName, secret, ...attributes });
    }
    return withUsers(text, entries);
  });
  return existing === undefined ? { ok: true, users: generated } : { ok: false, existing };
}

/** A user of a password file, without its hash. */
export interface ListedUser extends WantedUser {
  /** Present if the user has a generated secret instead of a password. */
  readonly generated?: true;
}

/**
 * The users in a password file, sorted by name.
 *
 * @param page `after` skips the names up to and including this name; `search` is a part of the name, in any case
 * @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed`.
 */
export function listUsers(
  path: string,
  page: { after?: string | null; limit?: number; search?: string } = {},
): ListedUser[] {
  const search = page.search?.toLowerCase() ?? "";
  const { after = null, limit = Infinity } = page;
  const users = finishNow(parsePasswords(readTextFile(path, passwordFileOptions), path));
  const names = [...new Set(users.names())]
    .filter((name) => (after === null || name > after) && name.toLowerCase().includes(search))
    .toSorted();
  return names.slice(0, limit).map((userName) => {
    const entry = users.get(userName);
    const credential = entry?.hashing.kind === "generated" ? ({ generated: true } as const) : {};
    return { userName, ...credential, ...(entry?.tenant === undefined ? {} : { tenant: entry.tenant }) };
  });
}

/**
 * Validates a password file and counts its users.
 *
 * @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed`.
 */
export function countUsers(path: string, format: PasswordFormat = "auto"): number {
  return finishNow(parsePasswords(readTextFile(path, passwordFileOptions), path, format)).size;
}
