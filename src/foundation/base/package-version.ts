import { readFileSync } from "node:fs";

/** Returns the installed version of Akasa. */
export function packageVersion(): string {
  const text = readFileSync(new URL("../../../package.json", import.meta.url), "utf8");
  const { version }: { readonly version: string } = JSON.parse(text);
  return version;
}

/**
 * The newest version of the frames and mesh batches between nodes. Add a version for every change that the previous
 * release would misread, and keep an encoding for that release: see docs/internals/protocol-versions.md. A change
 * requires a new version of Akasa.
 */
export const wireFormat: number = 5;
