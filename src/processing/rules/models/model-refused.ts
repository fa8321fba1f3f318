import { AkasaError, withSummary } from "../../../foundation/base/mod.ts";

/** A valid model that must not run here. */
export class ModelRefused extends AkasaError {
  constructor(message: string) {
    super("file_malformed", message);
    withSummary(this);
  }
}
