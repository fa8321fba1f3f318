import { CommanderError } from "commander";

import { AkasaError, asErrorOutput, errorDetail, errorStack } from "../../foundation/base/mod.ts";
import { ExitCode } from "./exit-code.ts";

/** A command failure with its exit code. */
export class CommandError extends Error {
  override readonly name = "CommandError";
  readonly exitCode: ExitCode;

  constructor(exitCode: ExitCode, message: string) {
    super(message);
    this.exitCode = exitCode;
  }
}

/** A failure that is reported only by the exit code. */
export class SilentError extends CommandError {
  constructor(exitCode: ExitCode) {
    super(exitCode, "");
  }
}

/** Prints an error to standard error. Only internal errors include a stack trace. */
export function reportError(error: unknown): ExitCode {
  if (error instanceof CommanderError) {
    // Commander has already printed its message. --help and --version are not errors.
    return error.exitCode === 0 ? ExitCode.success : ExitCode.usage;
  }
  const message = errorDetail(error);
  if (!(error instanceof SilentError)) {
    process.stderr.write(asErrorOutput(`akasa: ${isExpected(error) ? message : internal(error)}\n`));
  }
  return exitCodeOf(error);
}

/** Returns the exit code for an error. */
export function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof CommandError) return error.exitCode;
  if (!(error instanceof AkasaError)) return ExitCode.failure;
  if (error.code === "usage") return ExitCode.usage;
  return error.code === "config_invalid" ? ExitCode.config : ExitCode.failure;
}

/** True for operational errors, including raw system errors. */
function isExpected(error: unknown): boolean {
  if (error instanceof CommandError || error instanceof AkasaError) return true;
  return error instanceof Error && "syscall" in error;
}

function internal(error: unknown): string {
  return `internal error, please report it: ${errorStack(error)}`;
}
