import { globSync, statSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..");

/** True if no source has changed since the last build. bin/akasa.js decides in the same way. */
export function isBuildCurrent(): boolean {
  const builtAt = statSync(join(root, "dist/built.txt"), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const sources = globSync("src/**", { cwd: root, exclude: ["**/*.test.ts"] });
  return sources.every((file) => statSync(join(root, file)).ctimeMs <= builtAt);
}
