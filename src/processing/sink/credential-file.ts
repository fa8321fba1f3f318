import { readFileSync } from "node:fs";
import { decodeText, systemReason, withSummary } from "../../foundation/base/mod.ts";
import { SetupError } from "../../foundation/outbound/mod.ts";

/**
 * Returns the text of a file without surrounding whitespace.
 * @param name the setting that names the file. The path is not quoted, because it may be a misplaced secret.
 * @throws SetupError if the file cannot be read
 */
export function readCredentialFile(name: string, path: string): string {
  try {
    return decodeText(readFileSync(path)).trim();
  } catch (error) {
    throw withSummary(new SetupError(`${name}: the file cannot be read (${systemReason(error)})`));
  }
}
