import { join } from "node:path";

/** The file in `flows_dir` that exists while a flow is being renamed. */
export function pendingRenamesPathOf(flowsDirectory: string): string {
  return join(flowsDirectory, ".renames.json");
}
