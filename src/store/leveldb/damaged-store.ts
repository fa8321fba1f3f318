import { AkasaError } from "../../base/mod.ts";

/** Returns the error for a damaged store of an older format, which `akasa repair` cannot read. */
export function damagedStore(path: string, what: string, cause?: unknown): AkasaError {
  const advice = "Restore the data folder from a backup, or move it away to start with an empty store";
  const message = `${path}: the store is damaged (${what}). Nothing was changed. ${advice}`;
  return new AkasaError("store_damaged", message, { cause });
}
