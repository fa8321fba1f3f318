// Ends the access of users in every source of the register. A source that cannot be changed is reported only after the
// other sources have been changed, so that as little access as possible remains.

import { existsSync } from "node:fs";
import { AkasaError, errorDetail } from "../../../foundation/base/mod.ts";
import { deviceListsIn } from "../../../foundation/config/mod.ts";
import type { Holder, Revocation, RevocationResult } from "../../../network/ca/mod.ts";
import { serialOfLine } from "../../../network/listener/mod.ts";
import { deviceNameProblem, splitUserKey, userKey, type WantedUser } from "../../../security/authentication/mod.ts";
import type { FileThread } from "../files/file-thread.ts";
import { Problem } from "../problem.ts";
import { hasOtherUsers, type RegisterSources } from "./register-sources.ts";
import { remainingAccess, type RemovalPlan } from "./removal-plans.ts";
import { holdersOf, userOf } from "./user-records.ts";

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
  /** How the devices can still log in, and how to end that. */
  readonly remaining: readonly string[];
}

/** Allows a change that is often unintended. Without it, such a change fails with `needs-confirmation`. */
export interface Confirmation {
  readonly confirm?: boolean;
}

/** RFC 5280 section 4.1.2.2 allows 20 bytes. */
const serialDigitsMax = 40;

/** Names and serial numbers as an operator gives them. */
export interface GivenRevocation extends Confirmation {
  readonly names: readonly string[];
  readonly serials: readonly string[];
  readonly tenant?: string | undefined;
}

/** @throws AkasaError `usage` if there is no device CA, or if a name or serial number is invalid */
function checkedRevocation(folder: string | null, given: GivenRevocation): Revocation & { readonly folder: string } {
  if (folder === null || !existsSync(folder)) throw refusal("there is no device CA");
  const holders = Array.from(new Set(given.names), (userName) => {
    const problem = deviceNameProblem(userName);
    if (problem === null) return { userName, tenant: given.tenant };
    throw refusal(`${JSON.stringify(userName.slice(0, 100))}: ${problem}`);
  });
  const serials = Array.from(new Set(given.serials), (text) => {
    const serial = /\s/.test(text.trim()) ? null : serialOfLine(text.replace(/^(?:serial=|0x)/, ""));
    if (serial !== null && serial.length <= serialDigitsMax) return serial;
    throw refusal(`${JSON.stringify(text.slice(0, 100))} is not a serial number in hexadecimal`);
  });
  return { folder, holders, serials };
}

/**
 * Revokes single certificates by serial number, and all certificates and secrets of users. A name or serial number
 * that is not listed needs confirmation, because a misspelling would leave the device connected.
 * @throws AkasaError `usage`, and the errors of files; Problem if the configuration declares a user
 */
export async function revokeAccess(register: Register, given: GivenRevocation): Promise<RevokedAccess> {
  const { sources, files } = register;
  const { folder, holders: users, serials } = checkedRevocation(sources.deviceCa, given);
  const { plans, unlisted } = await files.call("planRevocation", { sources, users, serials });
  if (unlisted !== null && given.confirm !== true)
    throw new Problem(
      "needs-confirmation",
      `no listed certificate has ${unlisted}, so revoking it may affect no device`,
    );
  const result = await revokeCertificates(register, folder, { holders: plans, serials });
  try {
    const secretsRemoved = await removeSecrets(register, plans);
    return {
      ...result,
      secretsRemoved,
      remaining: [...new Set(plans.flatMap((plan) => remainingAccess(sources, plan)))],
    };
  } catch (error) {
    throw new Problem("read-only", `the certificates are revoked, but a secret still works: ${errorDetail(error)}`);
  }
}

/** The result of {@link removeAccess}. */
export interface RemovedAccess extends Pick<RevokedAccess, "remaining"> {
  /** The users that existed. */
  readonly removed: readonly RemovalPlan[];
}

/**
 * Removes users with all their credentials. A user that has only certificates needs confirmation, because scripts that
 * synchronize passwords also find such users in the list.
 * @param options `isExact` as for `planRemovals`
 * @throws AkasaError `usage` if several tenants have a name, and the errors of files; Problem for a declared user
 */
export async function removeAccess(
  register: Register,
  users: readonly Holder[],
  { confirm = false, isExact = false }: Confirmation & { readonly isExact?: boolean },
): Promise<RemovedAccess> {
  const { sources, files } = register;
  const plans = await files.call("planRemovals", { sources, users, isExact });
  const removed = plans.filter(({ hasSecret, certificates }) => hasSecret || certificates.length > 0);
  const certified = removed.find(({ hasSecret }) => !hasSecret)?.userName;
  if (certified !== undefined && !confirm)
    throw new Problem(
      "needs-confirmation",
      `${certified} has no password, so removing it revokes its device certificates`,
    );
  const path = sources.secrets.find(({ format }) => format === "passwords")?.path;
  if (path !== undefined && removed.length === 0 && !isExact) {
    // Another node of a cluster may have the user.
    for (const plan of plans) if (await files.call("removeUser", { path, ...userOf(plan) })) removed.push(plan);
  }
  try {
    await removeSecrets(register, removed);
  } finally {
    // After a restore, any user may have a certificate that is not listed.
    await revokeUsers(
      register,
      removed.filter(({ userName }) => deviceNameProblem(userName) === null),
    );
  }
  return { removed, remaining: plans.flatMap((plan) => remainingAccess(sources, plan)) };
}

/** Revokes all certificates of users, if there is a device CA. */
export async function revokeUsers(register: Register, holders: readonly Holder[]): Promise<void> {
  const { deviceCa: folder } = register.sources;
  if (holders.length > 0 && folder !== null && existsSync(folder))
    await revokeCertificates(register, folder, { holders, serials: [] });
}

/**
 * Returns the users that get new secrets, each with the tenant of its record.
 * @throws Problem if the configuration declares a user, or if a device would stay outside its tenant
 */
export async function placeUsers<User extends WantedUser>(register: Register, given: readonly User[]): Promise<User[]> {
  const { sources, files } = register;
  await refuseDeclared(register, given);
  if (!hasOtherUsers(sources)) return [...given];
  const plans = await files.call("planSecrets", { sources, users: given.map(userOf) });
  for (const { problem } of plans.values()) if (problem !== undefined) throw new Problem("outside-tenant", problem);
  return Array.from(given, (user, index) => ({ ...user, ...plans.get(index) }));
}

/** @throws Problem if the configuration declares one of the users, whose password no command can change */
async function refuseDeclared({ sources, files }: Register, users: readonly Holder[]): Promise<void> {
  const names = users.map(({ userName }) => userName);
  const found = sources.declared.length === 0 ? null : await files.call("findDeclared", { sources, names });
  if (found !== null)
    throw new Problem("read-only", `${found[1]} declares the user ${found[0]}; change or remove the user there`);
}

async function revokeCertificates(
  { sources, files }: Register,
  folder: string,
  { holders: users, serials }: Revocation,
): Promise<RevocationResult & Pick<RevokedAccess, "crlProblem">> {
  const all = users.flatMap((user) => holdersOf(sources, user));
  const holders = [...new Map(all.map((holder) => [userKey(holder.userName, holder.tenant), holder])).values()];
  const result = await files.call("recordRevoked", { path: deviceListsIn(folder).revoked, folder, holders, serials });
  return { ...result, crlProblem: await files.call("updateCrl", { folder }) };
}

/** Returns the names that had a secret. */
async function removeSecrets({ sources, files }: Register, users: readonly Holder[]): Promise<string[]> {
  if (users.length === 0) return [];
  const keys = users.map(({ userName, tenant }) => userKey(userName, tenant));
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
  await refuseDeclared(
    { sources, files },
    users.filter(({ tenant }) => tenant === undefined),
  );
  return [...names];
}

function refusal(problem: string): AkasaError {
  return new AkasaError("usage", `${problem}; nothing was revoked`);
}
