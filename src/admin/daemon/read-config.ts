import { createHash } from "node:crypto";

import { AkasaError } from "../../foundation/base/mod.ts";
import { runInWorker, threadProgram } from "../../foundation/async/mod.ts";
import { changedKeys, type Config, type ConfigWarning } from "../../foundation/config/mod.ts";

/** A configuration for comparison during a reload. SCRAM users are reduced to a digest. */
export interface ReadConfig {
  /** Excludes `scram_users`, which can be large and cannot be reloaded. */
  readonly config: Config;
  /** Digest of `scram_users`. */
  readonly usersDigest: string;
  readonly warnings: readonly ConfigWarning[];
}

/** The thread's result. */
export type ConfigAnswer = { readonly read: ReadConfig } | { readonly problem: string };

const program = threadProgram("read-config-thread", import.meta.url);

export function readConfigOf(config: Config, warnings: readonly ConfigWarning[] = []): ReadConfig {
  const usersDigest = createHash("sha256").update(JSON.stringify(config.scram_users)).digest("base64");
  return { config: { ...config, scram_users: {} }, usersDigest, warnings };
}

/** The keys in which two configurations differ. */
export function changesBetween(before: ReadConfig, after: ReadConfig): string[] {
  const keys = changedKeys(before.config, after.config);
  return before.usersDigest === after.usersDigest ? keys : [...keys, "scram_users"];
}

/**
 * Reads the configuration in a worker thread, because thousands of users take seconds to parse.
 *
 * @throws AkasaError `config_invalid` with all errors
 */
export async function readConfigInThread(file: string | undefined): Promise<ReadConfig> {
  const spec = { program, name: "configuration", workerData: file ?? null, inheritsEnv: true };
  const result = await runInWorker<ConfigAnswer>(spec);
  if ("problem" in result) throw new AkasaError("config_invalid", result.problem);
  return result.read;
}
