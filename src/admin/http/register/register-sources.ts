// The register of users is not a file. It joins, by name, all places in which the broker keeps credentials of clients.

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import {
  clientListeners,
  type Config,
  deviceCaFolderOf,
  deviceListsIn,
  managedFolder,
  namedAuthenticators,
} from "../../../foundation/config/mod.ts";
import {
  type DeclaredUsers,
  loginTenantsOf,
  secretFilesOf,
  type TenantSources,
} from "../../../security/authentication/mod.ts";

/** Where the credentials of users are. Plain values, for the file thread. */
export interface RegisterSources extends TenantSources {
  readonly declared: readonly DeclaredUsers[];
  /** The folder of the device CA, which may not exist; null if it is unknown. */
  readonly deviceCa: string | null;
  /**
   * The listeners that accept the device CA. A certificate names no tenant, so it belongs to the user without a tenant,
   * and to the users in the tenants of these listeners.
   */
  readonly listeners: readonly {
    readonly name: string;
    readonly tenant: string | null;
    readonly isRequired: boolean;
  }[];
}

/** Returns the sources of a broker. */
export function registerSourcesOf(config: Config): RegisterSources {
  const deviceCa = deviceCaFolderOf(config.data_dir);
  const declared: DeclaredUsers[] = [];
  for (const { from } of namedAuthenticators(config)) {
    if (from === "users" || from === "users_file") declared.push({ key: from, value: config.auth[from] ?? "" });
  }
  const listeners: RegisterSources["listeners"][number][] = [];
  for (const { name, settings } of clientListeners(config.listeners)) {
    if (!("revoked_file" in settings)) continue;
    const { tenant, revoked_file, fail_if_no_peer_cert: isRequired } = settings;
    if (resolve(revoked_file ?? "") === deviceListsIn(deviceCa).revoked) listeners.push({ name, tenant, isRequired });
  }
  return { secrets: secretFilesOf(config), loginTenants: loginTenantsOf(config), declared, deviceCa, listeners };
}

/** Returns the sources that are known from a password file alone: a managed file has the device CA beside it. */
export function sourcesBeside(path: string): RegisterSources {
  const dataDirectory = resolve(path, "..", "..");
  const isManaged = resolve(path) === resolve(dataDirectory, managedFolder, "passwords");
  const deviceCa = isManaged ? deviceCaFolderOf(dataDirectory) : null;
  return { secrets: [{ path, format: "passwords" }], loginTenants: [null], declared: [], deviceCa, listeners: [] };
}

/** Returns the tenants whose users own the certificates of their names. Undefined stands for no tenant. */
export function certifiedTenants({ listeners }: RegisterSources): (string | undefined)[] {
  return [undefined, ...listeners.flatMap(({ tenant }) => tenant ?? [])];
}

/** True if there are users that no password file has. */
export function hasOtherUsers({ declared, deviceCa }: RegisterSources): boolean {
  return declared.length > 0 || (deviceCa !== null && existsSync(deviceCa));
}
