import { existsSync } from "node:fs";
import { Argument, type Command, Option } from "commander";
import type { Role } from "../../http/mod.ts";
import { changeUserFile } from "../../auth/mod.ts";
import { changeCredentials, clusterHelp } from "../change-credentials.ts";
import { ExitCode } from "../exit-code.ts";
import { CommandError } from "../report-error.ts";

interface KeyOptions {
  readonly path: string;
  readonly role: Role;
  readonly tenant?: string;
}

const more = `
Use the file that listeners.http.keys_file names; it is created if it does not exist. The key itself is shown once
and is not stored. A running broker picks up the change within a second.

Example:
  akasa api-key create dashboard --role viewer --path api-keys
`;

const missing = "there is no such key file; create it with: akasa api-key create NAME --path FILE";

/** `akasa api-key` */
export function addApiKey(program: Command): void {
  program
    .command("api-key")
    .description("Create or remove an API key.")
    .addArgument(new Argument("<action>", "the action").choices(["create", "remove"]))
    .argument("<name>", "name of the key, as shown in the log")
    .requiredOption("--path <file>", "the key file (listeners.http.keys_file in the configuration)")
    .addOption(
      new Option("--role <role>", "viewer: read; operator: also publish, disconnect; admin: everything")
        .choices(["viewer", "operator", "admin"])
        .default("viewer"),
    )
    .option("--tenant <name>", "limit the key to the clients and messages of one tenant")
    .addHelpText("after", `${more}\n${clusterHelp}`)
    .action((action: "create" | "remove", name: string, options: KeyOptions) =>
      action === "create" ? create(name, options) : remove(name, options),
    );
}

async function create(name: string, { path, role, tenant }: KeyOptions): Promise<void> {
  // Loaded on demand, so that other commands do not load the HTTP server.
  const { makeApiKey, readApiKeys } = await import("../../http/mod.ts");
  const { key, line } = makeApiKey(name, role, tenant);
  // Validate first: the broker would reject an invalid file, including the new key.
  if (existsSync(path)) await readApiKeys(path);
  await changeCredentials(path, (file) =>
    changeUserFile({ path: file, mode: "create", missing }, (old) => {
      const separator = old === "" || old.endsWith("\n") ? "" : "\n";
      return `${old}${separator}${line}\n`;
    }),
  );
  process.stdout.write(`${key}\n`);
}

async function remove(name: string, { path }: Pick<KeyOptions, "path">): Promise<void> {
  const { readApiKeys } = await import("../../http/mod.ts");
  await readApiKeys(path);
  let removed = 0;
  const withoutKeys = (old: string): string | null => {
    const lines = old.split("\n");
    const kept = lines.filter((line) => !line.trim().startsWith(`${name}:`));
    removed = lines.length - kept.length;
    return removed === 0 ? null : kept.join("\n");
  };
  const edit = (file: string): void => changeUserFile({ path: file, mode: "change", missing }, withoutKeys);
  const { wasRemovedElsewhere } = await changeCredentials(path, edit, name);
  if (removed === 0 && !wasRemovedElsewhere)
    throw new CommandError(ExitCode.failure, `${path}: no key named "${name}"`);
  process.stdout.write(`${path}: the keys of "${name}" are removed\n`);
}
