import { existsSync, statSync } from "node:fs";
import type { FileMode } from "../../security/authentication/mod.ts";
import { type ConfirmOptions, confirmOnTerminal } from "./confirm.ts";

/** The options of commands that add a user to a file. */
export interface FileModeOptions extends ConfirmOptions {
  readonly create?: boolean;
  readonly replace?: boolean;
}

/** Maps the options to a file mode. */
export function fileMode({ create, replace }: FileModeOptions): FileMode {
  if (replace === true) return "replace";
  return create === true ? "create" : "change";
}

/** Asks on a terminal before `--replace` empties a file. */
export function confirmReplace(path: string, options: FileModeOptions): Promise<void> {
  return confirmOnTerminal(options, () =>
    options.replace === true && existsSync(path) && statSync(path).size > 0
      ? `this deletes all users in ${path}`
      : null,
  );
}

/** A message suffix for users who expect `--create` to empty the file. Starts with a semicolon, or is empty. */
export function othersStay(others: number, options: FileModeOptions): string {
  if (fileMode(options) !== "create" || others === 0) return "";
  return `; ${others} other user${others === 1 ? " stays" : "s stay"} in the file (--replace recreates it)`;
}
