import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Config, usesClusterCa } from "../../../foundation/config/mod.ts";

/** The subdirectory of the data directory in which `akasa cluster init` builds the new store. */
export const stagedFolder = "cluster-init";

/** True if `akasa cluster init` has changed the configuration, but has not finished swapping the stores. */
export function isInitUnfinished(config: Config): boolean {
  return usesClusterCa(config) && existsSync(join(config.data_dir, stagedFolder));
}
