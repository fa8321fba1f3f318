import { safeText } from "../safe-text.ts";

/** Lists on standard error what a broker needs but its complete backup lacks. */
export function reportOmissions(omissions: readonly string[]): void {
  for (const omission of omissions) process.stderr.write(`not in the backup: ${safeText(omission)}\n`);
}
