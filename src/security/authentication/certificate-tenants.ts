// If a certificate of the device CA names no tenant, the listener decides in which tenant the device logs in.

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { lenientLinesOf, readTextFile } from "../../foundation/base/mod.ts";
import { clientListeners, type Config, deviceCaFolderOf, deviceListsIn } from "../../foundation/config/mod.ts";
import { splitUserKey } from "./password-users.ts";
import { keyOfLine, type SecretFile } from "./secret-files.ts";

const bytesMax = 500 * 1024 * 1024;

/** The places that assign tenants. Plain values, for other threads. */
export interface TenantSources {
  readonly secrets: readonly SecretFile[];
  /** The tenants in which a device certificate alone logs in. Null stands for no tenant. */
  readonly loginTenants: readonly (string | null)[];
}

/** A tenant's user whose certificate logs in outside that tenant. */
export interface MisplacedUser {
  readonly userName: string;
  readonly tenant: string;
}

/** Returns {@link TenantSources.loginTenants}. If no listener trusts the CA yet, assumes one without a tenant. */
export function loginTenantsOf({ listeners, data_dir }: Config): (string | null)[] {
  const { revoked } = deviceListsIn(deviceCaFolderOf(data_dir));
  const trusting = clientListeners(listeners)
    .map(({ settings }) => settings)
    .filter(
      (settings) =>
        "revoked_file" in settings
          ? resolve(settings.revoked_file ?? "") === revoked
          : settings.use_identity_as_username !== null, // A proxy verifies the certificates.
    );
  if (trusting.length === 0) return [null];
  return trusting
    .filter((settings) => settings.use_identity_as_username !== null && settings.tenant_from_certificate === null)
    .map(({ tenant }) => tenant);
}

/**
 * Finds the names that belong to a tenant, but whose certificates also log in where the name is no user.
 * @throws AkasaError the errors of files
 */
export function misplacedUsers({ secrets, loginTenants }: TenantSources, names: readonly string[]): MisplacedUser[] {
  const tenantsByName = new Map(names.map((name): [string, (string | undefined)[]] => [name, []]));
  for (const file of names.length === 0 ? [] : secrets)
    for (const [name, tenant] of usersOfSecretFile(file)) tenantsByName.get(name)?.push(tenant);
  return [...tenantsByName].flatMap(([userName, tenants]) => {
    const tenant = missedTenant(loginTenants, tenants);
    return tenant === undefined ? [] : [{ userName, tenant }];
  });
}

/** Returns a tenant of a name's secrets if the name's certificate logs in where the name has no secret. */
export function missedTenant(
  loginTenants: TenantSources["loginTenants"],
  tenants: readonly (string | undefined)[],
): string | undefined {
  const isPlaced = loginTenants.every((each) => tenants.includes(each ?? undefined));
  return isPlaced ? undefined : tenants.find((each) => each !== undefined);
}

/** Yields the name and the tenant of each secret. @throws AkasaError the errors of files */
export function* usersOfSecretFile(file: SecretFile): Generator<ReturnType<typeof splitUserKey>> {
  if (!existsSync(file.path)) return;
  for (const { text } of lenientLinesOf(readTextFile(file.path, { bytesMax }), file.path)) {
    const key = keyOfLine(text, file);
    if (key !== null) yield splitUserKey(key);
  }
}
