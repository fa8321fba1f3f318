// Ends the access of users in every source of the register. A source that cannot be changed is reported only after the
// other sources have been changed, so that as little access as possible remains.

import { existsSync } from "node:fs";
import { AkasaError, errorDetail } from "../../../foundation/base/mod.ts";
import { deviceListsIn } from "../../../foundation/config/mod.ts";
import type { Revocation, RevocationResult } from "../../../network/ca/mod.ts";
import { serialOfLine } from "../../../network/listener/mod.ts";
import { deviceNameProblem, splitUserKey, userKey, type WantedUser } from "../../../security/authentication/mod.ts";
import type { FileThread } from "../files/file-thread.ts";
import { Problem } from "../problem.ts";
import { certifiedTenants, hasOtherUsers, type RegisterSources } from "./register-sources.ts";

/** The sources, and the way to change them: the API's thread, or a command's own process. */
export interface Register {
  readonly sources: RegisterSources;
  readonly files: Pick<FileThread, "call">;
}

/** The result of {@link revokeAccess}. */
export interface RevokedAccess extends RevocationResult {
  /** The users that have lost a secret too. */
  readonly secretsRemoved: readonly string[];
  /** Why the CRL lacks this revocation, or null. */
  readonly crlProblem: string | null;
}

/** Allows a change that is often unintended. Without it, such a change fails with `needs-confirmation`. */
export interface Confirmation {
  readonly confirm?: boolean;
}

/** RFC 5280 section 4.1.2.2 allows 20 bytes. */
const serialDigitsMax = 40;

/**
 * Revokes single certificates by serial number, and all certificates and secrets of names. A name or serial number
 * that is not listed needs confirmation, because a misspelling would leave the device connected.
 * @throws AkasaError `usage`, and the errors of files; Problem if the configuration declares a user
 */
export async function revokeAccess(register: Register, given: Revocation & Confirmation): Promise<RevokedAccess> {
  const folder = register.sources.deviceCa;
  if (folder === null || !existsSync(folder)) throw refusal("there is no device CA");
  const names = [...new Set(given.names)];
  for (const name of names) {
    const problem = deviceNameProblem(name);
    if (problem !== null) throw refusal(`${JSON.stringify(name.slice(0, 100))}: ${problem}`);
  }
  const serials = Array.from(new Set(given.serials), (text) => {
    const serial = /\s/.test(text.trim()) ? null : serialOfLine(text.replace(/^(?:serial=|0x)/, ""));
    if (serial !== null && serial.length <= serialDigitsMax) return serial;
    throw refusal(`${JSON.stringify(text.slice(0, 100))} is not a serial number in hexadecimal`);
  });
  if (given.confirm !== true) {
    const unlisted = await register.files.call("findUnlisted", { sources: register.sources, names, serials });
    if (unlisted !== null)
      throw new Problem(
        "needs-confirmation",
        `no listed certificate has ${unlisted}, so revoking it may affect no device`,
      );
  }
  const result = await revokeCertificates(register, folder, { names, serials });
  const keys = certifiedTenants(register.sources).flatMap((tenant) => names.map((name) => userKey(name, tenant)));
  try {
    const secretsRemoved = names.length === 0 ? [] : await removeSecrets(register, keys);
    await refuseDeclared(register, names);
    return { ...result, secretsRemoved };
  } catch (error) {
    throw new Problem("read-only", `the certificates are revoked, but a secret still works: ${errorDetail(error)}`);
  }
}

/**
 * Removes a user with all its credentials. Without a tenant, that is the user who has no tenant, or else the only user
 * of the name in the first password file. Returns false if the user does not exist. A user that has only
 * certificates needs confirmation, because scripts that synchronize passwords also find such users in the list.
 * @throws AkasaError `usage` if several tenants have the name, and the errors of files; Problem for a declared user
 */
export async function removeAccess(
  { sources, files }: Register,
  { confirm, ...user }: WantedUser & Confirmation,
): Promise<boolean> {
  const { userName: name } = user;
  const first = sources.secrets.find(({ format }) => format === "passwords");
  const others = { files, sources: { ...sources, secrets: sources.secrets.filter((file) => file !== first) } };
  const folder = sources.deviceCa !== null && existsSync(sources.deviceCa) ? sources.deviceCa : null;
  const failures: unknown[] = [];
  const attempt = <Result>(step: Promise<Result>): Promise<Result | null> =>
    step.catch((error: unknown) => {
      if (error instanceof AkasaError && error.code === "usage") throw error;
      failures.push(error);
      return null;
    });
  if (
    confirm !== true &&
    folder !== null &&
    (await attempt(hasOnlyCertificates({ sources, files }, first?.path ?? null, user)))
  )
    throw new Problem("needs-confirmation", `${name} has no password, so removing it revokes its device certificates`);
  const keys = [userKey(name, user.tenant)];
  let exists = (await attempt(removeSecrets(others, keys)))?.length !== 0;
  if (first !== undefined && user.tenant === undefined && hasOtherUsers(sources))
    exists ||= (await attempt(existsBesideNamesake({ sources, files }, first.path, name))) !== false;
  if (first !== undefined && exists) await attempt(files.call("removeSecrets", { ...first, keys }));
  else if (first !== undefined) exists = (await attempt(removeFromFirst(others, first.path, user))) !== false;
  await attempt(refuseDeclared(others, user.tenant === undefined ? [name] : []));
  exists ||= failures.length > 0;
  if (folder !== null && certifiedTenants(sources).includes(user.tenant) && deviceNameProblem(name) === null) {
    exists ||= ((await files.call("certificateState", { sources, name })) ?? "revoked") !== "revoked";
    // After a restore, any user may have a certificate that is not listed.
    if (exists) await revokeCertificates(others, folder, { names: [name], serials: [] });
  }
  if (failures.length > 0) throw failures[0];
  return exists;
}

/** @throws Problem if the configuration declares one of the users, whose password no command can change */
export async function refuseDeclared({ sources, files }: Register, names: readonly string[]): Promise<void> {
  const found = sources.declared.length === 0 ? null : await files.call("findDeclared", { sources, names });
  if (found !== null)
    throw new Problem("read-only", `${found[1]} declares the user ${found[0]}; change or remove the user there`);
}

async function hasOnlyCertificates(
  { sources, files }: Register,
  path: string | null,
  user: WantedUser,
): Promise<boolean> {
  if (!certifiedTenants(sources).includes(user.tenant)) return false;
  const state = await files.call("certificateState", { sources, name: user.userName });
  if (state === null || state === "revoked") return false;
  const [listed] = (await files.call("listUsers", { ...user, path, sources, limit: 1 })).items;
  return listed === undefined || listed.hasSecret === false;
}

/** True if a tenant has the name, and so has a user without a tenant, who may be missing from the password file. */
async function existsBesideNamesake({ sources, files }: Register, path: string, userName: string): Promise<boolean> {
  const [user, namesake] = (await files.call("listUsers", { path, sources, userName, limit: 2 })).items;
  return namesake !== undefined && user?.tenant === undefined;
}

/** If the file's only user of the name has a tenant, that user also leaves the other files. */
async function removeFromFirst(others: Register, path: string, user: WantedUser): Promise<boolean> {
  const { sources, files } = others;
  const query = { ...user, path, sources: { ...sources, declared: [], deviceCa: null }, limit: 1 };
  const [found] = sources.secrets.length === 0 ? [] : (await files.call("listUsers", query)).items;
  const isRemoved = await files.call("removeUser", { path, ...user });
  if (found !== undefined && found.tenant !== user.tenant)
    await removeSecrets(others, [userKey(user.userName, found.tenant)]);
  return isRemoved;
}

async function revokeCertificates(
  { files }: Register,
  folder: string,
  wanted: Revocation,
): Promise<Omit<RevokedAccess, "secretsRemoved">> {
  const result = await files.call("recordRevoked", { path: deviceListsIn(folder).revoked, folder, ...wanted });
  return { ...result, crlProblem: await files.call("updateCrl", { folder }) };
}

/** Returns the names that had a secret. */
async function removeSecrets({ sources, files }: Register, keys: readonly string[]): Promise<string[]> {
  const names = new Set<string>();
  const failures: unknown[] = [];
  for (const file of sources.secrets) {
    try {
      for (const key of await files.call("removeSecrets", { ...file, keys })) names.add(splitUserKey(key)[0]);
    } catch (error) {
      failures.push(error);
    }
  }
  if (failures.length > 0) throw failures[0];
  return [...names];
}

function refusal(problem: string): AkasaError {
  return new AkasaError("usage", `${problem}; nothing was revoked`);
}
