import { readFileSync } from "node:fs";

/** Returns the installed version of Akasa. */
export function packageVersion(): string {
  const text = readFileSync(new URL("../../../package.json", import.meta.url), "utf8");
  const { version }: { readonly version: string } = JSON.parse(text);
  return version;
}

/**
 * Versions of the frames and mesh batches between nodes. Add a version for every change that an older node would
 * misread, and keep an encoding for the previous version: see docs/internals/protocol-versions.md.
 */
const WireFormat = { first: 1, servingNodes: 2, retainedCopies: 3, oldSlotKeepsAll: 4, publishedTopics: 5 } as const;

/** The newest wire format of this build. Changing it requires a new version of Akasa. */
export const wireFormat: number = WireFormat.publishedTopics;
