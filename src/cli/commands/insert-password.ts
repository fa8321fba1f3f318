import { type Command, InvalidArgumentError, Option } from "commander";

import {
  countUsers,
  defaultHashing,
  hashPassword,
  insertUser,
  type PasswordHashing,
  recommendedIterations,
  userNameProblem,
} from "../../auth/mod.ts";
import { askPassword } from "../ask-password.ts";
import { fileMode, othersStay } from "../file-mode.ts";
import { changeCredentials, clusterHelp } from "../change-credentials.ts";
import { ExitCode } from "../exit-code.ts";
import { CommandError } from "../report-error.ts";

interface InsertOptions {
  readonly path: string;
  readonly username: string;
  readonly create?: boolean;
  readonly replace?: boolean;
  readonly hashAlgorithm: string;
  readonly iterations?: number;
}

const algorithms = ["scrypt", "sha256-pkbdf2", "sha512-pkbdf2", "sha256", "sha512"];

const more = `
Prompts for the password twice, without showing it. If standard input is not a terminal, its first line is the password:
  printf '%s\\n' "$PASSWORD" | akasa insert-password --path passwords --username ann

A running broker picks up the change within a second. Use sha256 and sha512 only for other programs that read the file:
these hashes are fast, so passwords are easy to guess if the file is stolen.
`;

/** `akasa insert-password` */
export function addInsertPassword(program: Command): void {
  program
    .command("insert-password")
    .description("Add a user to a password file, or change a password.")
    .requiredOption("--path <file>", "the password file (auth.password_file in the configuration)")
    .requiredOption("--username <name>", "the user")
    .option("--create", "create the file if it does not exist")
    .option("--replace", "recreate the file, removing all existing users")
    .addOption(new Option("--hash-algorithm <name>", "hash algorithm").choices(algorithms).default("scrypt"))
    .option(
      "--iterations <number>",
      "rounds of the pkbdf2 algorithms; default and minimum: 600000 with sha256, 210000 with sha512",
      iterationCount,
    )
    .addHelpText("after", `${more}\n${clusterHelp}`)
    .action(insertPassword);
}

function iterationCount(text: string): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= 1 && count <= 100_000_000) return count;
  throw new InvalidArgumentError("Expected an integer from 1 to 100000000.");
}

async function insertPassword(options: InsertOptions): Promise<void> {
  const hashing = hashingOf(options);
  // Validate before prompting for the password.
  const problem = userNameProblem(options.username);
  if (problem !== null) throw new CommandError(ExitCode.usage, problem);
  const mode = fileMode(options);
  if (mode === "change") countUsers(options.path);
  const password = await askPassword({ input: process.stdin, prompt: process.stderr });
  const entry = hashPassword(password, hashing);
  const { result: others } = await changeCredentials(options.path, (path) =>
    insertUser(path, { userName: options.username, entry, mode }),
  );
  const suffix = othersStay(others, options);
  process.stdout.write(`${options.path}: user "${options.username}" can connect with this password${suffix}\n`);
}

function hashingOf({ hashAlgorithm, iterations }: InsertOptions): PasswordHashing {
  const digest = hashAlgorithm.startsWith("sha512") ? "sha512" : "sha256";
  if (hashAlgorithm.endsWith("-pkbdf2")) {
    const minimum = recommendedIterations[digest];
    if (iterations !== undefined && iterations < minimum) {
      const message = `--iterations ${iterations} is too few for ${hashAlgorithm}: expected at least ${minimum}, as OWASP recommends`;
      throw new CommandError(ExitCode.usage, message);
    }
    return { kind: "pbkdf2", digest, iterations: iterations ?? minimum };
  }
  if (iterations !== undefined) {
    throw new CommandError(
      ExitCode.usage,
      `--iterations applies to sha256-pkbdf2 and sha512-pkbdf2, not ${hashAlgorithm}`,
    );
  }
  return hashAlgorithm === "scrypt" ? defaultHashing : { kind: "digest", digest };
}
