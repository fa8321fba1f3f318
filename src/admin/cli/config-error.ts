import { AkasaError } from "../../foundation/base/mod.ts";
import { ExitCode } from "./exit-code.ts";
import { CommandError } from "./report-error.ts";

/** Converts an error about a file that the configuration references into a configuration error. */
export function asConfigError(error: unknown): unknown {
  if (!(error instanceof AkasaError)) return error;
  switch (error.code) {
    case "config_invalid":
    case "file_missing":
    case "file_unreadable":
    case "file_malformed":
    case "hook_invalid":
      return new CommandError(ExitCode.config, error.message);
    default:
      return error;
  }
}
