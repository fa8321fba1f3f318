// The temporary file of a flow rename: the new flow, paused until it has the old flow's queue. Its first line names the
// old flow, so that every node can recognize the file. A checksum makes an edited copy an ordinary file.
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { FlowDefinition } from "./flow-definition.ts";
import { pathOfFlow } from "./flow-files.ts";

/** Marks the text of a paused flow as the temporary file for the rename of the flow `from`. */
export function heldFileOf(from: string, text: string): string {
  const checksum = createHash("sha256").update(text).digest("hex").slice(0, 8);
  return `# Temporary file for the rename of ${from} (checksum ${checksum}). Do not edit.\n${text}`;
}

/** Returns the old name if the text is the unedited temporary file of a rename, and otherwise null. */
export function renamedFlowOf(text: string): string | null {
  const [line = "", from] = /^# Temporary file for the rename of (\S+) .*\n/.exec(text) ?? [];
  return from !== undefined && heldFileOf(from, text.slice(line.length)) === text ? from : null;
}

/** The old names of the flows that are being renamed to one of `flows`. */
export function renamedFlowsIn(directory: string, flows: readonly FlowDefinition[]): ReadonlySet<string> {
  const names = flows.flatMap(({ name, paused }) => {
    try {
      return paused ? (renamedFlowOf(readFileSync(pathOfFlow(directory, name), "utf8")) ?? []) : [];
    } catch {
      // The file has just been removed, or the next read of the directory reports the error.
      return [];
    }
  });
  return new Set(names);
}
