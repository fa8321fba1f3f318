// A certificate of the device CA names no tenant, so the listener decides in which tenant a device logs in.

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
  const tenantsByName = new Map(names.map((name): [string, (string | null)[]] => [name, []]));
  for (const file of secrets) {
    if (names.length === 0 || !existsSync(file.path)) continue;
    for (const { text } of lenientLinesOf(readTextFile(file.path, { bytesMax }), file.path)) {
      const [name, tenant = null] = splitUserKey(keyOfLine(text, file) ?? "");
      tenantsByName.get(name)?.push(tenant);
    }
  }
  return [...tenantsByName].flatMap(([userName, tenants]) => {
    const tenant = tenants.find((each) => each !== null);
    return tenant === undefined || loginTenants.every((each) => tenants.includes(each)) ? [] : [{ userName, tenant }];
  });
}

/** Explains why a user gets no certificate. */
export function misplacedUserProblem({ userName, tenant }: MisplacedUser): string {
  return (
    `${userName} is a user of the tenant ${tenant}, but its certificate would log in outside that tenant; ` +
    `use its password, or trust the device CA only on listeners with tenant: ${tenant}`
  );
}
