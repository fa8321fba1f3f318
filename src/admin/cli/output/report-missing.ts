import { describeMissing, type MissingMessages } from "../../../storage/archive/mod.ts";
import { safeText } from "../safe-text.ts";

/** Returns the sentence that lists what an incomplete backup or export lacks. */
export function missingText(missing: readonly MissingMessages[]): string {
  return `These messages were missing or corrupt in the store: ${safeText(describeMissing(missing))}`;
}

/** Warns if an import or restore has read incomplete data. */
export function reportMissing({ missing }: { readonly missing?: readonly MissingMessages[] }): void {
  if (missing !== undefined) process.stderr.write(`akasa: the source is incomplete. ${missingText(missing)}\n`);
}
