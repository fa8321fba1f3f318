import { globSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";

/** Deletes the declaration files in `folder` that the entry points do not import, directly or not. */
export function pruneDeclarations(folder: string, entries: readonly string[]): void {
  const needed = new Set(entries);
  for (const file of needed) {
    const codeLines = readFileSync(join(folder, file), "utf8").matchAll(/^(?!\s*\/?\*).*/gm);
    for (const [line] of codeLines) {
      for (const [, target] of line.matchAll(/(?:from |import[ (])"(\.[^"]*)\.[jt]s"/g))
        needed.add(join(dirname(file), `${target}.d.ts`));
    }
  }
  for (const file of globSync("**/*.d.ts", { cwd: folder })) if (!needed.has(file)) rmSync(join(folder, file));
}
