import { existsSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { AkasaError } from "../../foundation/base/mod.ts";
import { type Config, installed, inWorkingDirectory, loadConfig } from "../../foundation/config/mod.ts";

/** Returns the configuration of a data directory, or null if it is in none of the usual places. */
export function configOfStopped(dataDirectory: string): { readonly file: string; readonly config: Config } | null {
  const candidates = [inWorkingDirectory.file, join(dirname(dataDirectory), inWorkingDirectory.file), installed.file];
  for (const file of candidates.filter((path) => existsSync(path))) {
    try {
      const { config } = loadConfig({ file, env: process.env, hasStartDefaults: true });
      // The broker runs in the folder of its configuration.
      if (resolve(dirname(file), config.data_dir) === dataDirectory) return { file, config };
    } catch (error) {
      // An invalid configuration must not prevent a revocation.
      if (!(error instanceof AkasaError)) throw error;
    }
  }
  return null;
}
