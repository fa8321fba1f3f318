import type { Command } from "commander";

import { removeUser } from "../../../security/authentication/mod.ts";
import { changeCredentials, clusterHelp } from "../change-credentials.ts";
import { ExitCode } from "../exit-code.ts";
import { CommandError } from "../report-error.ts";

interface RemoveOptions {
  readonly path: string;
  readonly username: string;
  readonly tenant?: string;
}

/** `akasa remove-password` */
export function addRemovePassword(program: Command): void {
  program
    .command("remove-password")
    .description("Remove a user from a password file. A running broker disconnects its clients.")
    .requiredOption("--path <file>", "the password file (auth.password_file in the configuration)")
    .requiredOption("--username <name>", "the user")
    .option("--tenant <name>", "the tenant of the user, if several tenants have this name")
    .addHelpText("after", `\n${clusterHelp}`)
    .action(async (options: RemoveOptions) => {
      const remove = (path: string): boolean => removeUser(path, options.username, options.tenant);
      const { result: isRemoved, wasRemovedElsewhere } = await changeCredentials(
        options.path,
        remove,
        options.tenant === undefined ? options.username : null,
      );
      if (!isRemoved && !wasRemovedElsewhere) {
        throw new CommandError(ExitCode.failure, `${options.path}: there is no user "${options.username}"`);
      }
      process.stdout.write(`${options.path}: user "${options.username}" is removed\n`);
    });
}
