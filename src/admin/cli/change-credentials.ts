// Applies a command's change to a user or key file, on all nodes if the file belongs to a running cluster node.
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { stateFolderOf, systemClock } from "../../foundation/base/mod.ts";
import { giveToOwnerOf } from "./data-owner.ts";
import { ExitCode } from "./exit-code.ts";
import { warnOfUnapplied } from "./output/warn-of-unapplied.ts";
import { CommandError } from "./report-error.ts";
import { safeText } from "./safe-text.ts";

/** The result of {@link changeCredentials}. */
export interface CredentialChange<Result> {
  readonly result: Result;
  /** True if the user or key that was to be removed existed on another node, or was just removed there. */
  readonly wasRemovedElsewhere: boolean;
}

/** The paragraph about clusters in the help of these commands. */
export const clusterHelp =
  "On a running cluster node, the change applies on all nodes; see docs/guide/cluster-configuration.md.";

/**
 * Runs `edit` on the file or, on a cluster node, on a copy whose difference the node commits.
 * @param removes the user or key that `edit` removes, if any
 * @throws CommandError if the cluster rejects the change; the error of `edit`
 */
export async function changeCredentials<Result>(
  path: string,
  edit: (path: string) => Result,
  removes: string | null = null,
): Promise<CredentialChange<Result>> {
  if (!existsSync(stateFolderOf(path))) return { result: editLocally(path, edit), wasRemovedElsewhere: false };
  // Loaded on demand, because most files do not belong to a cluster.
  const { requestChange } = await import("../../server/cluster/mod.ts");
  const results: Result[] = [];
  const options = { edit: (copy: string) => void results.push(edit(copy)), removes, clock: systemClock };
  const response = await requestChange(path, options);
  if (response === null) {
    const result = editLocally(path, edit);
    process.stderr.write(
      `akasa: warning: ${path} belongs to a cluster node that is not running or cannot be reached, so only this file ` +
        "was changed; to change all nodes, run the command on a running node, as root or as the broker's user\n",
    );
    return { result, wasRemovedElsewhere: false };
  }
  if (!response.ok) throw new CommandError(ExitCode.failure, safeText(response.error));
  warnOfUnapplied(response.unapplied.join(", "));
  return { result: results[0] as Result, wasRemovedElsewhere: removes !== null && response.isChanged };
}

/** An existing file keeps its owner. A new file is readable only by its owner, who must not be root by accident. */
function editLocally<Result>(path: string, edit: (path: string) => Result): Result {
  const isNew = !existsSync(path);
  const result = edit(path);
  if (isNew) giveToOwnerOf(dirname(path), path);
  return result;
}
