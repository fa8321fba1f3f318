import {
  finishNow,
  isTenantName,
  readTextFile,
  tenantNameRule,
  type TextFileOptions,
  AkasaError,
} from "../base/mod.ts";
import type { PasswordEntry } from "./password-entry.ts";
import { userNameProblem } from "./password-line.ts";
import { parsePasswords, withoutUser, withUser } from "./password-text.ts";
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

/**
 * The names of the users in a password file.
 *
 * @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed`.
 */
export function listUsers(path: string): string[] {
  const users = finishNow(parsePasswords(readTextFile(path, passwordFileOptions), path));
  return [...new Set(users.names())];
}

/**
 * Validates a password file and counts its users.
 *
 * @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed`.
 */
export function countUsers(path: string): number {
  return finishNow(parsePasswords(readTextFile(path, passwordFileOptions), path)).size;
}
