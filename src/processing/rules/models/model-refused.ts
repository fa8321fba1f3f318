import { AkasaError, isError, withSummary } from "../../../foundation/base/mod.ts";

/** A valid model that must not run here. Unlike an error in a rule, it does not prevent the broker's start. */
export class ModelRefused extends AkasaError {
  constructor(message: string) {
    super("file_malformed", message);
    withSummary(this);
  }

  /** True if the error or one of its causes is a refusal. */
  static hasCaused(error: unknown): boolean {
    return error instanceof ModelRefused || (isError(error) && ModelRefused.hasCaused(error.cause));
  }
}
