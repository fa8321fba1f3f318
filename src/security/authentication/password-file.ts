import {
  decodeText,
  finishNow,
  isTenantName,
  readFileBytes,
  readTextFile,
  tenantNameRule,
  type TextFileOptions,
  AkasaError,
} from "../../foundation/base/mod.ts";
import type { PasswordEntry } from "./password-entry.ts";
import { generateSecret, matchesNow } from "./password-hash.ts";
import { parseFileEntry, userNameProblem } from "./password-line.ts";
import { parsePasswords, type PasswordFormat, withoutUser, withUsers, type WrittenUser } from "./password-text.ts";
import { type PasswordUser, type PasswordUsers, splitUserKey, userKey } from "./password-users.ts";
import { saltOf, type StoredSalt, suits, withOldHash } from "./unchanged-password.ts";
import { changeUserFile, type FileMode, userFileOptions } from "./user-file.ts";

/** A user to add to a password file. */
export interface NewUser {
  readonly userName: string;
  readonly entry: PasswordEntry;
  /** The password of `entry`. If the user has it already, the stored hash stays. */
  readonly password?: Uint8Array;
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
export function insertUser(path: string, { userName, entry, password, mode }: NewUser): number {
  const problem = userNameProblem(userName);
  if (problem !== null) throw new AkasaError("usage", problem);
  if (entry.tenant !== undefined && !isTenantName(entry.tenant)) {
    throw new AkasaError("usage", `a tenant name has ${tenantNameRule}`);
  }
  let others = 0;
  changeUserFile({ path, mode, missing }, (text) => {
    const users = finishNow(parsePasswords(text, path));
    const old = userToReplace(users, userName, entry.tenant);
    others = users.size - (old === null ? 0 : 1);
    return withUsers(text, [replacing(old, { userName, entry: entryFor(old, entry, password) })]);
  });
  return others;
}

/**
 * Returns the user that a command means, or null. Without a tenant, that is the user who has no tenant, or else the
 * only user of the name.
 *
 * @throws AkasaError `usage` if several tenants have the name
 */
function findUser(users: PasswordUsers, userName: string, tenant: string | undefined): PasswordEntry | null {
  const exact = users.get(userName, tenant);
  if (exact !== null || tenant !== undefined) return exact;
  const [only = null, other] = users.named(userName, 2);
  if (other === undefined) return only;
  throw new AkasaError("usage", `several tenants have the user ${JSON.stringify(userName)}; specify the tenant`);
}

/** Like {@link findUser}, but the only user of the name joins the tenant if it has none. */
function userToReplace(users: PasswordUsers, userName: string, tenant: string | undefined): PasswordEntry | null {
  const found = findUser(users, userName, tenant);
  return found ?? (users.named(userName, 2).length === 1 ? users.get(userName) : null);
}

function entryFor(old: PasswordEntry | null, entry: PasswordEntry, password: Uint8Array | undefined): PasswordEntry {
  if (old === null || password === undefined || old.hashing.kind === "bcrypt") return entry;
  return suits(old.hashing, entry.hashing) && matchesNow(password, old) ? withOldHash(old, entry) : entry;
}

/** A user keeps its tenant unless its new entry has a tenant. */
function replacing(old: PasswordEntry | null, { userName, entry }: PasswordUser): WrittenUser {
  const tenant = entry.tenant ?? old?.tenant;
  const replaces = old === null ? null : userKey(userName, old.tenant);
  return { userName, entry: tenant === undefined ? entry : { ...entry, tenant }, replaces };
}

/** Arguments of {@link putUser}. */
export interface UserUpdate extends NewUser {
  /** True: only change a user; the only user of the name moves to the entry's tenant. False: only add a user. */
  readonly mustExist?: boolean | undefined;
}

/**
 * Adds a user or changes its password. Returns false if `mustExist` is not met.
 *
 * @throws AkasaError as {@link insertUser}.
 */
export function putUser(path: string, { userName, entry, password, mode, mustExist }: UserUpdate): boolean {
  const problem = wantedUsersProblem([toWantedUser([userName, entry])]);
  if (problem !== null) throw new AkasaError("usage", problem);
  let isWritten = false;
  changeUserFile({ path, mode, missing }, (text) => {
    const users = finishNow(parsePasswords(text, path));
    let old = mustExist === false ? users.get(userName, entry.tenant) : userToReplace(users, userName, entry.tenant);
    const [only = null, other] = users.named(userName, 2);
    if (mustExist === true && other === undefined) old = only;
    isWritten = mustExist === undefined || mustExist === (old !== null);
    return isWritten ? withUsers(text, [replacing(old, { userName, entry: entryFor(old, entry, password) })]) : null;
  });
  return isWritten;
}

/**
 * Removes a user from a password file. Returns false if the user does not exist.
 *
 * @throws AkasaError as {@link insertUser}.
 */
export function removeUser(path: string, userName: string, tenant?: string): boolean {
  let isRemoved = false;
  changeUserFile({ path, mode: "change", missing }, (text) => {
    const old = findUser(finishNow(parsePasswords(text, path)), userName, tenant);
    const after = old === null ? null : withoutUser(text, userName, old.tenant);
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
 * Makes one atomic change that depends on the existing users, in a file whose names are unique.
 *
 * @param decide returns null to leave the file as it is
 * @throws AkasaError as {@link insertUser}.
 */
export function changeUsers(
  path: string,
  decide: (entryOf: (userName: string) => PasswordEntry | null) => UserChanges | null,
  mode: FileMode = "change",
): void {
  changeUserFile({ path, mode, missing }, (text) => {
    const users = finishNow(parsePasswords(text, path));
    const changes = decide((userName) => findUser(users, userName, undefined));
    if (changes === null) return null;
    const problem = changes.put.size === 0 ? null : wantedUsersProblem(Array.from(changes.put, toWantedUser));
    if (problem !== null) throw new AkasaError("usage", problem);
    const oldOf = (userName: string): PasswordEntry | null => findUser(users, userName, undefined);
    const rest = changes.remove.reduce((kept, name) => withoutUser(kept, name, oldOf(name)?.tenant) ?? kept, text);
    const written = Array.from(changes.put, ([userName, entry]) =>
      replacing(changes.remove.includes(userName) ? null : oldOf(userName), { userName, entry }),
    );
    return withUsers(rest, written);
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

/** A user with the hash of its password, as `formatEntry` writes it. */
export interface HashedUser extends WantedUser {
  readonly passwordHash: string;
  /** The password, hashed with the user's {@link StoredSalt}. If that is the stored hash, it stays. */
  readonly hashIfUnchanged?: string | undefined;
}

/**
 * Returns the salt of each user that an import would replace, or null.
 *
 * @throws AkasaError as {@link listUsers}
 */
export function saltsOfUsers(path: string, wanted: readonly WantedUser[]): (StoredSalt | null)[] {
  const users = finishNow(parsePasswords(readTextFile(path, passwordFileOptions), path));
  return wanted.map(({ userName, tenant }) => {
    const old = userToReplace(users, userName, tenant);
    return old && saltOf(old);
  });
}

/** Users to add. If a user exists and neither `overwrite` nor `skipExisting` is set, nothing is changed. */
export interface UserAddition<User extends WantedUser = WantedUser> {
  readonly users: readonly User[];
  readonly overwrite: boolean;
  /** True: the users that exist stay as they are, and the other users are added. */
  readonly skipExisting?: boolean;
  readonly mode: FileMode;
}

/** The users that were written, or the first user that already exists. */
export type AdditionResult<User extends WantedUser = WantedUser> =
  | { readonly ok: true; readonly users: readonly User[] }
  | { readonly ok: false; readonly existing: string };

/** The result of {@link generateUsers}. */
export type GenerationResult = AdditionResult<GeneratedUser>;

/** Returns why the users cannot be added to a password file, or null. */
export function wantedUsersProblem(users: readonly WantedUser[]): string | null {
  if (users.length === 0) return "expected at least one user name";
  const seen = new Set<string>();
  for (const { userName, tenant } of users) {
    const key = userKey(userName, tenant);
    let problem = seen.has(key) ? "the name occurs twice" : userNameProblem(userName);
    if (Buffer.byteLength(userName) > 65_535) problem = "a user name has at most 65535 bytes";
    if (tenant !== undefined && !isTenantName(tenant)) problem = `a tenant name has ${tenantNameRule}`;
    if (problem !== null) return `user ${JSON.stringify(userName.slice(0, 100))}: ${problem}`;
    seen.add(key);
  }
  return null;
}

/**
 * Adds users with generated secrets in one atomic change.
 *
 * @throws AkasaError as {@link insertUser}.
 */
export function generateUsers(path: string, addition: UserAddition): GenerationResult {
  return addUsers(path, addition, () => {
    const { secret, entry } = generateSecret();
    return [entry, { secret }];
  });
}

/**
 * Adds users with existing passwords in one atomic change.
 *
 * @throws AkasaError `usage` for an invalid hash; otherwise as {@link insertUser}.
 */
export function importUsers(path: string, addition: UserAddition<HashedUser>): AdditionResult {
  return addUsers(path, addition, ({ userName, passwordHash, hashIfUnchanged }, old) => {
    const parsed = /\s/.test(passwordHash) ? { wrong: "a hash has no spaces" } : parseFileEntry(passwordHash);
    if ("wrong" in parsed) throw new AkasaError("usage", `user ${JSON.stringify(userName)}: ${parsed.wrong}`);
    const isUnchanged = old !== null && old.hash.toString("base64") === hashIfUnchanged;
    return [isUnchanged ? withOldHash(old, parsed.entry) : parsed.entry, {}];
  });
}

/** @param create returns a user's entry, and additional fields for the result */
function addUsers<User extends WantedUser, Fields>(
  path: string,
  { users, overwrite, skipExisting = false, mode }: UserAddition<User>,
  create: (user: User, old: PasswordEntry | null) => readonly [PasswordEntry, Fields],
): AdditionResult<WantedUser & Fields> {
  const problem = wantedUsersProblem(users);
  if (problem !== null) throw new AkasaError("usage", problem);
  const added: (WantedUser & Fields)[] = [];
  let existing: string | undefined;
  changeUserFile({ path, mode, missing }, (text) => {
    const known = finishNow(parsePasswords(text, path));
    const written = new Map<string, WrittenUser>();
    for (const user of users) {
      const { userName } = user;
      // Only an overwrite moves a user into a tenant. A repeated import must not add users outside the tenants.
      const isExact = !overwrite && (!skipExisting || user.tenant !== undefined);
      const old = isExact ? known.get(userName, user.tenant) : userToReplace(known, userName, user.tenant);
      if (old !== null && skipExisting) continue;
      if (old !== null && !overwrite) {
        existing = userName;
        return null;
      }
      const [entry, fields] = create(user, old);
      const tenant = user.tenant ?? old?.tenant;
      const attributes = tenant === undefined ? {} : { tenant };
      const key = userKey(userName, tenant);
      if (written.has(key)) throw new AkasaError("usage", `user ${JSON.stringify(userName)}: the name occurs twice`);
      written.set(key, replacing(old, { userName, entry: { ...entry, ...attributes } }));
      added.push({ userName, ...fields, ...attributes });
    }
    return written.size === 0 ? null : withUsers(text, [...written.values()]);
  });
  return existing === undefined ? { ok: true, users: added } : { ok: false, existing };
}

/** A user of a password file, without its hash. */
export interface ListedUser extends WantedUser {
  /** Present if the user has a generated secret instead of a password. */
  readonly generated?: true;
}

interface Listing {
  readonly bytes: Buffer;
  readonly users: PasswordUsers;
  /** Sorted; null until a page needs the names. */
  names: readonly string[] | null;
}

/** A cache of the file that was listed last, so that the pages of a list do not each parse all users. */
let lastListing: WeakRef<Listing> | null = null;

function listingOf(path: string): Listing {
  const [bytes, last] = [readFileBytes(path, passwordFileOptions), lastListing?.deref()];
  if (last?.bytes.equals(bytes) === true) return last;
  const listing: Listing = { bytes, users: finishNow(parsePasswords(decodeText(bytes), path)), names: null };
  lastListing = new WeakRef(listing);
  return listing;
}

/**
 * The users in a password file, sorted by name and tenant.
 *
 * @param page `after` skips the names up to and including this name, or the users up to this `userKey`; `search` is a
 * part of the name, in any case; `tenant` selects one tenant, and `userName` one name
 * @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed`.
 */
export function listUsers(
  path: string,
  page: { after?: string | null; limit?: number; search?: string; tenant?: string | undefined; userName?: string } = {},
): ListedUser[] {
  const search = page.search?.toLowerCase() ?? "";
  const { after = null, limit = Infinity } = page;
  const listing = listingOf(path);
  const { users } = listing;
  const [afterName, afterTenant] = splitUserKey(after ?? "");
  const names =
    page.userName === undefined ? (listing.names ??= [...new Set(users.names())].toSorted()) : [page.userName];
  const listed: ListedUser[] = [];
  for (const userName of names) {
    if (userName < afterName || !userName.toLowerCase().includes(search)) continue;
    const entries = users
      .named(userName)
      .toSorted((one, other) => ((one.tenant ?? "") < (other.tenant ?? "") ? -1 : 1));
    for (const { hashing, tenant } of entries) {
      if (listed.length >= limit) return listed;
      if (userName === afterName && (afterTenant === undefined || (tenant ?? "") <= afterTenant)) continue;
      if (page.tenant !== undefined && (tenant ?? "") !== page.tenant) continue;
      const credential = hashing.kind === "generated" ? ({ generated: true } as const) : {};
      listed.push({ userName, ...credential, ...(tenant === undefined ? {} : { tenant }) });
    }
  }
  return listed;
}

/**
 * Validates a password file and counts its users.
 *
 * @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed`.
 */
export function countUsers(path: string, format: PasswordFormat = "auto"): number {
  return finishNow(parsePasswords(readTextFile(path, passwordFileOptions), path, format)).size;
}
