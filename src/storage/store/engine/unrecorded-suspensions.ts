import { existsSync } from "node:fs";
import { join } from "node:path";
import type { CheckpointHeader } from "./run-reader.ts";

/**
 * True for a store of 0.5.0 that may hold the only record of a suspended tenant, among its retained messages. The first
 * start of a later version writes the file of `suspensionsFileOf`.
 */
export function hasUnrecordedSuspensions(storeFolder: string, header: CheckpointHeader | null): boolean {
  return header?.hasTenantLocks === true && !existsSync(join(storeFolder, "..", "managed", "suspended-tenants"));
}
