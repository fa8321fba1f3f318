// Where `akasa ca` keeps the CA for device certificates, and what a listener that trusts this CA needs.

import { join, resolve } from "node:path";
import type { Config } from "./config.ts";
import { clientListeners } from "./listeners.ts";
import { managedFolder } from "./managed-files.ts";
import type { Problem } from "./problem.ts";

/** Returns the folder of the device CA. */
export function deviceCaFolderOf(dataDirectory: string): string {
  return resolve(dataDirectory, managedFolder, "device-ca");
}

/** Returns the lists of certificates in that folder. */
export function deviceListsIn(folder: string): { readonly issued: string; readonly revoked: string } {
  return { issued: join(folder, "issued"), revoked: join(folder, "revoked") };
}

/** Returns the keys with which a listener demands a certificate of the device CA. */
export function mutualTlsKeysOf(dataDirectory: string): Readonly<Record<string, string | boolean>> {
  const folder = deviceCaFolderOf(dataDirectory);
  return {
    ca_file: join(folder, "ca.crt"),
    revoked_file: deviceListsIn(folder).revoked,
    verify_peer: true,
    fail_if_no_peer_cert: true,
    use_identity_as_username: "cn",
  };
}

/** Finds the listeners that trust the device CA, but on which `akasa ca revoke` would have no effect. */
export function deviceCaProblems({ listeners, data_dir }: Config): Problem[] {
  const { ca_file: trusted, revoked_file: revoked } = mutualTlsKeysOf(data_dir);
  const http = { settings: listeners.http?.tls ?? null, path: ["listeners", "http", "tls"] };
  return [...clientListeners(listeners), http].flatMap(({ settings, path }) => {
    if (settings === null || !("verify_peer" in settings) || !settings.verify_peer) return [];
    if (resolve(settings.ca_file ?? "") !== trusted || resolve(settings.revoked_file ?? "") === revoked) return [];
    return [{ path: [...path, "revoked_file"], message: `expected ${revoked}, because ca_file is the device CA` }];
  });
}
