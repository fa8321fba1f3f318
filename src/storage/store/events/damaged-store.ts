import { AkasaError, systemCode } from "../../../foundation/base/mod.ts";

/** Returns the error for a damaged store or store file, with recovery instructions. */
export function damagedStore(path: string, what: string, cause?: unknown): AkasaError {
  const state = systemCode(cause) === "EIO" ? "cannot be read; check the disk" : "is damaged";
  return new AkasaError(
    "store_damaged",
    `${path}: the store ${state} (${what}). Nothing was changed. Restore the data folder from a backup, save what ` +
      "is readable with akasa repair, or move the folder away to start with an empty store",
    { cause },
  );
}
