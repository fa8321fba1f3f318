// The lineage of a message names the versions of the modules and time windows that have made it. A module changes while
// its flow runs, and a dead letter outlasts an edit, so only the message can tell which versions those were.
import { idCharacters } from "../windows/recent-ids.ts";

/** Follows the digest of a module that has changed the topic. Digests are in base64url. */
const topicMark = "!";

/**
 * A step that loads a model or a schema. Its results pass all later steps before it runs again, so its latest run has
 * made every message that those steps see. A module or a time window adds that version to the lineage.
 */
export interface FileStep {
  /** Identifies the contents of the files in the step's latest run; empty if it has none. */
  readonly usedDigest: string;
}

/** Returns a digest of some steps' settings, followed by the versions of their files. */
export function withFiles(digest: string, files: readonly FileStep[]): string {
  return files.reduce((text, { usedDigest }) => text + usedDigest, digest);
}

/** Returns the lineage after a further step. @param digest identifies that step, its code and the earlier steps */
export function lineageAfter(
  lineage: string | undefined,
  digest: string,
  { changesTopic = false }: { readonly changesTopic?: boolean } = {},
): string {
  return (lineage ?? "") + digest + (changesTopic ? topicMark : "");
}

/** The digest of the last step in a lineage. */
export function lastDigestOf(lineage: string): string {
  return lineage.replaceAll(topicMark, "").slice(-idCharacters);
}

/** True if the same versions of the steps have made two messages. */
export function isSameLineage(one: string, other: string): boolean {
  return one.replaceAll(topicMark, "") === other.replaceAll(topicMark, "");
}

/** True if a module has given the message another topic. */
export function hasChangedTopic(lineage: string): boolean {
  return lineage.includes(topicMark);
}
