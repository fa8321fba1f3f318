import type { ConfigWarning } from "../../../foundation/config/mod.ts";

/** Formats a configuration warning. */
export function warningLine(warning: ConfigWarning): string {
  const line = warning.line === undefined ? "" : `line ${warning.line}: `;
  return `${line}${warning.key}: ${warning.message}`;
}
