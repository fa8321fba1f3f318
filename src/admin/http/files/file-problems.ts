import { existsSync } from "node:fs";
import { readRuleFile } from "../../../security/authorization/mod.ts";
import { banFileBytesMax, parseBans } from "../../../mqtt/admission/mod.ts";
import { countUsers, declaredNames, type PasswordFormat } from "../../../security/authentication/mod.ts";
import { AkasaError, finishNow, readTextFile } from "../../../foundation/base/mod.ts";
import { listAccounts } from "./account-changes.ts";
import type { RuleFile } from "./rule-changes.ts";

/** A file that the broker polls. If the file is invalid, its previous content stays in effect. */
export type PolledFile =
  | ({ readonly kind: "access" } & RuleFile)
  | { readonly kind: "users"; readonly path: string; readonly format: PasswordFormat }
  | { readonly kind: "bans" | "keys" | "declared"; readonly path: string };

/** Returns why the broker cannot load the file, or null. */
export function problemInFile(file: PolledFile): string | null {
  const { path } = file;
  try {
    if (file.kind === "access") readRuleFile(path, file);
    else if (file.kind === "users") countUsers(path, file.format);
    else if (file.kind === "declared") declaredNames({ key: "users_file", value: path });
    else if (file.kind === "keys") listAccounts({ kind: "key", path });
    // The first ban creates the file.
    else if (existsSync(path))
      finishNow(parseBans(readTextFile(path, { missing: "it was removed", bytesMax: banFileBytesMax }), path));
    return null;
  } catch (error) {
    if (error instanceof AkasaError) return error.message;
    throw error;
  }
}
