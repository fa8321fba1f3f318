import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { temporaryFolder } from "./temporary-folder.ts";

/** Creates the recorded data directory of an earlier storage format. */
export function folderOfFormat(format: number): string {
  const folder = temporaryFolder(`restore-format-${format}`);
  const recorded = readFileSync(new URL(`../fixtures/archive/format-${format}.ndjson`, import.meta.url), "utf8");
  for (const line of recorded.trimEnd().split("\n")) {
    const { file, content = "" } = JSON.parse(line) as { file?: string; content?: string };
    if (file === undefined) continue;
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), Buffer.from(content, "base64"));
  }
  return folder;
}
