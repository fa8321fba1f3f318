import { type ConfigSource, loadConfig, type LoadedConfig } from "../config/mod.ts";
import { asConfigError } from "./config-error.ts";

/**
 * Loads the file with environment overrides, as `akasa start` does.
 * @throws CommandError with exit code 78 and all errors
 */
export function loadConfigFile(
  file: string | undefined,
  more: Pick<ConfigSource, "hasStartDefaults"> = {},
): LoadedConfig {
  try {
    return loadConfig({ file, env: process.env, ...more });
  } catch (error) {
    throw asConfigError(error);
  }
}
