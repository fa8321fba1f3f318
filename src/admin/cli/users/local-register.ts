// The register of users, for commands that change its files without a running broker.

import { dirname, join, resolve } from "node:path";
import { managedFolder } from "../../../foundation/config/mod.ts";
import { loadSigning } from "../../../network/ca/mod.ts";
import {
  changedFileOf,
  fileChanges,
  Problem,
  type Register,
  type RegisterSources,
  registerSourcesOf,
  sourcesBeside,
} from "../../http/mod.ts";
import { changeCredentials } from "../change-credentials.ts";
import { UnconfirmedError } from "../confirm.ts";
import { asOwnerOf } from "../data-owner.ts";
import { ExitCode } from "../exit-code.ts";
import { CommandError } from "../report-error.ts";
import { configOfStopped } from "../stopped-config.ts";

export { fileChanges, noSources, placeUsers, removeAccess, revokeAccess, sourcesBeside } from "../../http/mod.ts";

/** Runs the operations of the API's file thread in this process. On a cluster node, changes apply on all nodes. */
export async function withRegister<Result>(
  sources: RegisterSources,
  use: (register: Register) => Promise<Result>,
): Promise<Result> {
  const call: Register["files"]["call"] = async (name, args): Promise<never> => {
    // The caller's types guarantee that the arguments and the result match the operation.
    const operation = fileChanges[name] as (given: object) => never;
    const run = async (): Promise<never> => {
      const file = changedFileOf(name, args);
      if (file === null) return operation(args);
      // A removal on other nodes covers the name in all tenants.
      const removes = name === "removeUser" && "userName" in args && !("tenant" in args) ? args.userName : null;
      const change = await changeCredentials(file, (path) => operation({ ...args, path }), removes);
      return (change.wasRemovedElsewhere || change.result) as never;
    };
    // The broker's user may not be able to read the program's files.
    if (name === "updateCrl") await loadSigning();
    return "folder" in args ? asOwnerOf(resolve(args.folder, "..", ".."), run) : run();
  };
  try {
    return await use({ sources, files: { call } });
  } catch (error) {
    if (error instanceof Problem && error.kind === "needs-confirmation") throw new UnconfirmedError(error.message);
    throw error instanceof Problem ? new CommandError(ExitCode.failure, error.message) : error;
  }
}

/** Returns the sources for `--path`. The configured listeners decide which tenants' users own certificates. */
export function sourcesOfFile(path: string): RegisterSources {
  const sources = sourcesBeside(path);
  const configured = sources.deviceCa === null ? null : configuredSources(resolve(path, "..", ".."));
  return configured === null ? sources : { ...configured, secrets: sources.secrets, declared: [] };
}

/** Returns null if the configuration of the data directory is in none of the usual places. */
export function configuredSources(dataDirectory: string): RegisterSources | null {
  const found = configOfStopped(dataDirectory);
  if (found === null) return null;
  const from = (path: string): string => resolve(dirname(found.file), path);
  const sources = registerSourcesOf({ ...found.config, data_dir: dataDirectory });
  return { ...sources, secrets: Array.from(sources.secrets, (each) => ({ ...each, path: from(each.path) })) };
}

/** Returns the sources of a stopped broker. Warns if its configuration is not found. */
export function sourcesOfStopped(dataDirectory: string): RegisterSources {
  const sources = configuredSources(dataDirectory);
  if (sources !== null) return sources;
  process.stderr.write(
    "akasa: warning: neither a running broker nor its configuration was found, so passwords outside the data " +
      "directory stay valid; remove them with akasa users remove NAME --path FILE\n",
  );
  return sourcesBeside(join(dataDirectory, managedFolder, "passwords"));
}
