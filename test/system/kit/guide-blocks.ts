import assert from "node:assert/strict";
import { manualText } from "../../kit/manual.ts";

/** The code blocks of a guide that have this language. */
export function guideBlocks(page: string, language: string): string[] {
  const text = manualText(page);
  const blocks = text.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, "gms"));
  return Array.from(blocks, ([, block = ""]) => block);
}

/** Code blocks by the file name in their leading comment. */
export function filesOf(blocks: readonly string[]): Record<string, string> {
  const nameOf = (block: string): string => /^# (\S+)/.exec(block)?.[1] ?? assert.fail("a block has no file name");
  return Object.fromEntries(blocks.map((block) => [nameOf(block), block]));
}
