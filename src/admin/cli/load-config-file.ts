import { type ConfigSource, loadConfig, type LoadedConfig } from "../../foundation/config/mod.ts";
import { asConfigError } from "./config-error.ts";
import { becomeOwnerOf, portsOf, requireOwnFiles } from "./data-owner.ts";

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

/** The option of the commands that call {@link loadConfigAsOwner}. */
export const asRootOption = ["--as-root", "stay root even if another user owns the data directory"] as const;

/**
 * Like {@link loadConfigFile}, but root continues as the owner of the data directory.
 * @throws CommandError also if that user could not run the broker
 */
export function loadConfigAsOwner(
  file: string | undefined,
  { asRoot = false, isStart = false }: { readonly asRoot?: boolean; readonly isStart?: boolean },
): LoadedConfig {
  const load = (): LoadedConfig => loadConfigFile(file, { hasStartDefaults: isStart });
  const loaded = load();
  const { config } = loaded;
  const hasChanged = !asRoot && becomeOwnerOf(config.data_dir, isStart ? portsOf(config) : []);
  if (config.durability !== "memory") requireOwnFiles(config.data_dir);
  // The owner must be able to read the configuration too.
  return hasChanged ? load() : loaded;
}
