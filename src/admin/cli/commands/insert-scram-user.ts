import { type Command, InvalidArgumentError, Option } from "commander";

import {
  insertScramUser,
  iterationsMin,
  newCredential,
  prepared,
  readScramFile,
  scramNameProblem,
  type ScramMechanism,
  scramMechanisms,
} from "../../../security/authentication/mod.ts";
import { isTenantName, tenantNameRule } from "../../../foundation/base/mod.ts";
import { askPassword } from "../ask-password.ts";
import { confirmReplace, fileMode, othersStay } from "../file-mode.ts";
import { changeCredentials, clusterHelp } from "../change-credentials.ts";
import { ExitCode } from "../exit-code.ts";
import { CommandError } from "../report-error.ts";

interface InsertOptions {
  readonly path: string;
  readonly username: string;
  readonly create?: boolean;
  readonly replace?: boolean;
  readonly mechanism: ScramMechanism;
  readonly iterations: number;
  readonly tenant?: string;
}

const iterationsMax = 10_000_000;
const iterationsDefault = 15_000;

const more = `
Prompts for the password twice, without showing it. If standard input is not a terminal, its first line is the password.
The file contains neither the password nor anything else that would suffice to log in. To allow both mechanisms, run the
command once for each. Clients compute the hash iterations at every connect, so small devices may need fewer.

A running broker picks up the change within a second.
`;

/** `akasa insert-scram-user` */
export function addInsertScramUser(program: Command): void {
  program
    .command("insert-scram-user")
    .description("Add a user to a file of SCRAM users, or change a password.")
    .requiredOption("--path <file>", "the file (`file` of an authenticator of kind scram in the configuration)")
    .requiredOption("--username <name>", "the user")
    .option("--tenant <name>", "the user's tenant (default: unchanged)", tenantName)
    .option("--create", "create the file if it does not exist")
    .option("--replace", "recreate the file, removing all existing users")
    .option("--yes", "replace without asking on a terminal")
    .addOption(new Option("--mechanism <name>", "SCRAM mechanism").choices(scramMechanisms).default("SCRAM-SHA-256"))
    .option("--iterations <number>", "number of hash iterations for the client", iterationCount, iterationsDefault)
    .addHelpText("after", `${more}\n${clusterHelp}`)
    .action(insertUser);
}

function iterationCount(text: string): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= iterationsMin && count <= iterationsMax) return count;
  throw new InvalidArgumentError(`Expected an integer from ${iterationsMin} to ${iterationsMax}.`);
}

function tenantName(text: string): string {
  if (isTenantName(text)) return text;
  throw new InvalidArgumentError(`Expected ${tenantNameRule}.`);
}

async function insertUser({ path, username, mechanism, iterations, tenant, ...options }: InsertOptions): Promise<void> {
  // Validate before prompting for the password.
  const problem = scramNameProblem(username);
  if (problem !== null) throw new CommandError(ExitCode.usage, problem);
  await confirmReplace(path, options);
  const mode = fileMode(options);
  if (mode === "change") readScramFile(path);
  const password = prepared((await askPassword({ input: process.stdin, prompt: process.stderr })).toString());
  if (password === null) {
    throw new CommandError(ExitCode.usage, "the password has characters that SCRAM does not allow (RFC 4013)");
  }
  const keys = await newCredential(mechanism, Buffer.from(password), iterations);
  const credential = tenant === undefined ? keys : { ...keys, tenant };
  const { result: others } = await changeCredentials(path, (file) =>
    insertScramUser(file, { userName: username, credential, mode }),
  );
  const suffix = othersStay(others, options);
  process.stdout.write(`${path}: user "${username}" can authenticate with ${mechanism}${suffix}\n`);
}
