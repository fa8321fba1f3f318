// The flags that select the hash of a password.
import { type Command, InvalidArgumentError, Option } from "commander";
import { defaultHashing, type PasswordHashing, recommendedIterations } from "../../security/authentication/mod.ts";
import { ExitCode } from "./exit-code.ts";
import { CommandError } from "./report-error.ts";

/** The values of the flags that {@link addHashOptions} adds. */
export interface HashOptions {
  readonly hashAlgorithm: string;
  readonly iterations?: number;
}

const algorithms = ["scrypt", "sha256-pkbdf2", "sha512-pkbdf2", "sha256", "sha512"];

/** Adds `--hash-algorithm` and `--iterations`. */
export function addHashOptions(command: Command): Command {
  return command
    .addOption(new Option("--hash-algorithm <name>", "hash algorithm").choices(algorithms).default("scrypt"))
    .option(
      "--iterations <number>",
      "rounds of the pkbdf2 algorithms; default and minimum: 600000 with sha256, 210000 with sha512",
      iterationCount,
    );
}

function iterationCount(text: string): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= 1 && count <= 100_000_000) return count;
  throw new InvalidArgumentError("Expected an integer from 1 to 100000000.");
}

/** @throws CommandError if the flags do not fit together */
export function hashingOf({ hashAlgorithm, iterations }: HashOptions): PasswordHashing {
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
