import { realpathSync } from "node:fs";
import { resolve } from "node:path";
import { type Fault, lenientLinesOf, readFileBytes } from "../../../foundation/base/mod.ts";
import { clientListeners, type Config, managedFolder, namedAuthenticators } from "../../../foundation/config/mod.ts";

/** Finds the combinations of authenticators that lock users out, or exempt them from a check. */
export function authenticatorFaults(config: Config): Fault[] {
  return [
    ...ignoredFiles(config).map((subject): Fault => ({ kind: "usersIgnored", subject })),
    ...bypassedServices(config).map((subject): Fault => ({ kind: "accessServiceBypassed", subject })),
  ];
}

function ignoredFiles({ managed_files, data_dir, auth, authenticators }: Config): string[] {
  if (!managed_files || auth.password_file !== null || authenticators.length === 0) return [];
  try {
    const path = realpathSync(resolve(data_dir, managedFolder, "passwords"));
    if (authenticators.some(({ password_file }) => password_file && realpathSync(password_file.file) === path))
      return [];
    return lenientLinesOf(readFileBytes(path, { bytesMax: Infinity }), path).some(({ text }) => text !== "")
      ? [path]
      : [];
  } catch {
    // A file that is not in use must not prevent the start.
    return [];
  }
}

function bypassedServices(config: Config): string[] {
  const all = namedAuthenticators(config);
  return clientListeners(config.listeners).flatMap(({ settings }) => {
    const chain = all.filter(
      ({ name }) => settings.authenticators.length === 0 || settings.authenticators.includes(name),
    );
    const hasOthers =
      chain.length > 1 ||
      settings.use_identity_as_username !== null ||
      (settings.allow_anonymous ?? config.auth.allow_anonymous);
    return chain.flatMap(({ name, from }) => {
      const http = typeof from === "string" ? null : from.http;
      return hasOthers && http?.format === "emqx" && http.acl_url !== null && http.acl_all_clients === null ? name : [];
    });
  });
}
