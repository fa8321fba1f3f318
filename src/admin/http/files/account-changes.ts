// The file thread's operations on API keys and dashboard logins. Each checks and writes in one step, so that concurrent
// requests can neither create a name twice nor remove the last two admins.
import {
  changeUserFile,
  changeUsers,
  defaultHashing,
  hashPassword,
  listUsers,
} from "../../../security/authentication/mod.ts";
import { AkasaError, readTextFile } from "../../../foundation/base/mod.ts";
import { apiKeyLine, keyFileOptions, type KeyOwner, parseApiKeys } from "../auth/api-keys.ts";
import { isRole, type Role, roles } from "../auth/role.ts";

/** The two kinds of accounts. */
export type AccountKind = "key" | "login";

/** The file of one kind of account. */
export interface AccountFile {
  readonly kind: AccountKind;
  readonly path: string;
}

/** A change to an account. Absent fields keep their values, and a `tenant` of null removes the limit. */
export interface AccountUpdate {
  readonly role?: Role;
  readonly tenant?: string | null;
  /** For logins only. */
  readonly password?: string;
}

/** Arguments of {@link changeAccount}. */
export interface AccountChange extends AccountFile {
  readonly name: string;
  /** Null removes the account. */
  readonly update: AccountUpdate | null;
  /** The file with the other kind of accounts, which may have another admin. */
  readonly other: AccountFile | null;
  /** True if the caller is an admin that neither file lists. */
  readonly hasExternalAdmin: boolean;
}

/** `ambiguous`: the name has several keys with different rights. */
export type AccountOutcome = "done" | "exists" | "missing" | "lastAdmin" | "ambiguous";

/** Lists the accounts by name, without their hashes. A name appears once for each of its keys. */
export function listAccounts({ kind, path }: AccountFile): KeyOwner[] {
  const accounts = kind === "key" ? [...parseApiKeys(readTextFile(path, keyFileOptions), path).values()] : logins(path);
  return accounts.toSorted((one, other) => Number(one.name > other.name) - Number(one.name < other.name));
}

/** Adds an account unless its name exists. `secret` is the hash of a key, or the password of a login. */
export function addAccount(args: AccountFile & { readonly owner: KeyOwner; readonly secret: string }): AccountOutcome {
  const { kind, path, owner, secret } = args;
  let outcome: AccountOutcome = "exists";
  if (kind === "key") {
    changeKeyFile(path, (text) => {
      if ([...parseApiKeys(text, path).values()].some(({ name }) => name === owner.name)) return null;
      outcome = "done";
      return `${text}${text === "" || /[\r\n]$/.test(text) ? "" : "\n"}${apiKeyLine(owner, secret)}\n`;
    });
    return outcome;
  }
  const entry = { ...hashPassword(Buffer.from(secret), defaultHashing), ...tenantField(owner.tenant) };
  changeUsers(path, (entryOf) => {
    if (loginNames(owner.name).some((userName) => entryOf(userName) !== null)) return null;
    outcome = "done";
    return { remove: [], put: new Map([[`${owner.name}:${owner.role}`, entry]]) };
  });
  return outcome;
}

/** Changes or removes an account, unless that leaves the broker without an admin. */
export function changeAccount(change: AccountChange): AccountOutcome {
  const { kind, name, update, other, hasExternalAdmin } = change;
  const accounts = listAccounts(change);
  const named = accounts.filter((account) => account.name === name);
  const [current] = named;
  if (current === undefined) return "missing";
  const differs = ({ role, tenant }: KeyOwner): boolean => role !== current.role || tenant !== current.tenant;
  if (update !== null && named.some(differs)) return "ambiguous";
  const tenant = update?.tenant === undefined ? current.tenant : (update.tenant ?? undefined);
  const next = update === null ? null : { name, role: update.role ?? current.role, ...tenantField(tenant) };
  const isAdminLost = named.some(isAdmin) && (next === null || !isAdmin(next));
  if (isAdminLost && !hasExternalAdmin && !accounts.some((account) => account.name !== name && isAdmin(account))) {
    if (other === null || !listAccounts(other).some(isAdmin)) return "lastAdmin";
  }
  if (kind === "key") changeKeys(change, next);
  else changeLogin(change, current, next);
  return "done";
}

/** The names under which a login can appear in the users file. */
export function loginNames(name: string): string[] {
  return roles.map((role) => `${name}:${role}`);
}

function changeKeys({ path, name }: AccountChange, next: KeyOwner | null): void {
  changeKeyFile(path, (text) => {
    // Each element includes its line ending.
    const lines = text.split(/(?<=\n|\r(?!\n))/).map((line) => {
      const [owner, , hash = ""] = line.trim().split(":");
      if (owner !== name) return line;
      return next === null ? "" : line.replace(line.trim(), () => apiKeyLine(next, hash));
    });
    return lines.join("");
  });
}

function changeKeyFile(path: string, change: (text: string) => string | null): void {
  changeUserFile({ path, mode: "change", missing: "there is no such key file" }, (before) => {
    const after = change(before);
    // The broker would refuse to load a larger file.
    if (after !== null && Buffer.byteLength(after) > keyFileOptions.bytesMax)
      throw new AkasaError("usage", `${path} is full; remove other keys first`);
    return after;
  });
}

function changeLogin({ path, name, update }: AccountChange, current: KeyOwner, next: KeyOwner | null): void {
  const password = update?.password;
  changeUsers(path, (entryOf) => {
    const remove = loginNames(name);
    const old = entryOf(`${name}:${current.role}`);
    if (next === null || old === null) return { remove, put: new Map() };
    const { hashing, salt, hash } = password === undefined ? old : hashPassword(Buffer.from(password), defaultHashing);
    return { remove, put: new Map([[`${name}:${next.role}`, { hashing, salt, hash, ...tenantField(next.tenant) }]]) };
  });
}

/** A name with several roles logs in with its lowest role, and a name without a role cannot log in. */
function logins(path: string): KeyOwner[] {
  const byName = new Map<string, KeyOwner>();
  for (const { userName, tenant } of listUsers(path)) {
    const colon = userName.lastIndexOf(":");
    const [name, role] = [userName.slice(0, colon), userName.slice(colon + 1)];
    if (colon < 0 || !isRole(role)) continue;
    const known = byName.get(name);
    if (known === undefined || roles.indexOf(role) < roles.indexOf(known.role))
      byName.set(name, { name, role, ...tenantField(tenant) });
  }
  return [...byName.values()];
}

/** An admin that is limited to a tenant cannot manage accounts. */
function isAdmin({ role, tenant }: KeyOwner): boolean {
  return role === "admin" && tenant === undefined;
}

function tenantField(tenant: string | undefined): { readonly tenant?: string } {
  return tenant === undefined ? {} : { tenant };
}
