// The places in which the broker keeps credentials of clients.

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
import { authorityFiles } from "../../../network/ca/mod.ts";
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
  /** The listeners that accept the device CA. */
  readonly listeners: readonly {
    readonly name: string;
    readonly tenant: string | null;
    readonly isRequired: boolean;
  }[];
  /** The listeners that take user names from certificates of other CAs, or from a proxy. */
  readonly foreignListeners: readonly {
    readonly name: string;
    readonly tenant: string | null;
    readonly hasTenantField: boolean;
    readonly isProxied: boolean;
  }[];
  readonly canBan: boolean;
}

/** A register without any source. */
export const noSources: RegisterSources = {
  secrets: [],
  loginTenants: [null],
  declared: [],
  deviceCa: null,
  listeners: [],
  foreignListeners: [],
  canBan: false,
};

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
  const [secrets, loginTenants] = [secretFilesOf(config), loginTenantsOf(config)];
  const canBan = config.bans_file !== null || config.cluster !== null;
  return { secrets, loginTenants, declared, deviceCa, listeners, foreignListeners: foreignListenersOf(config), canBan };
}

function foreignListenersOf({ listeners, data_dir }: Config): RegisterSources["foreignListeners"] {
  const { certFile } = authorityFiles(deviceCaFolderOf(data_dir));
  return clientListeners(listeners).flatMap(({ name, settings }) => {
    const { tenant, use_identity_as_username: identity, tenant_from_certificate: field, proxy_mode } = settings;
    const isOwn = "ca_file" in settings && resolve(settings.ca_file ?? "") === certFile;
    if (identity === null || identity === "psk" || isOwn) return [];
    return [{ name, tenant, hasTenantField: field !== null, isProxied: proxy_mode === "TlsTermination" }];
  });
}

/** Returns the sources that are known from a password file alone: a managed file has the device CA beside it. */
export function sourcesBeside(path: string): RegisterSources {
  const dataDirectory = resolve(path, "..", "..");
  const isManaged = resolve(path) === resolve(dataDirectory, managedFolder, "passwords");
  const deviceCa = isManaged ? deviceCaFolderOf(dataDirectory) : null;
  return { ...noSources, secrets: [{ path, format: "passwords" }], deviceCa };
}

/** True if there are users that no password file has. */
export function hasOtherUsers({ declared, deviceCa }: RegisterSources): boolean {
  return declared.length > 0 || (deviceCa !== null && existsSync(deviceCa));
}
