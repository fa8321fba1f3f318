// Compares the nodes' reports on one file, to decide whether it may enter etcd and whether a new node may use its own.
import type { DocumentFile, FileReport, NodeReport } from "./document.ts";
import type { LocalDocument } from "./local-document.ts";

/** True for a node of a new cluster that has no content of its own in some file. */
export function abstains(report: NodeReport): boolean {
  return Object.values(report).some((file) => file.abstains === true);
}

/** The reports that count for a file. A missing file counts only if an operator may have deleted it. */
export function votesOn(
  { id, isRemovable }: Pick<DocumentFile, "id" | "isRemovable">,
  reports: readonly NodeReport[],
): FileReport[] {
  return reports.flatMap((report) => {
    const file = report[id] ?? { version: 0, digest: "" };
    if (file.digest !== "") return file.abstains === true ? [] : [file];
    const hasFiles = Object.values(report).some(({ digest }) => digest !== "");
    return isRemovable === true && hasFiles && !abstains(report) ? [file] : [];
  });
}

/** True if a new node's file can stand in for a document that etcd does not hold. @param lost its old disk's report */
export function isVouchedFor(local: LocalDocument, reports: readonly NodeReport[], lost?: NodeReport): boolean {
  const { file, report, isBlank } = local;
  const votes = votesOn(isBlank ? file : { id: file.id }, reports);
  const equal = votes.filter((vote) => vote.digest === report.digest).length;
  // A join adapts the paths in a flow, so its copy can differ from all votes.
  if (file.isFlow === true) return !isBlank || 2 * equal >= votes.length;
  // A rule that was added by hand is drift. Only a majority outvotes the node that this node replaces.
  if (isBlank && file.isRemovable === true) return 2 * equal >= votes.length + (lost?.[file.id]?.digest ? 1 : 0);
  // One blank peer proves nothing: 0.4.0 lets a replaced node join without its files.
  return equal === votes.length || (equal > 0 && !isBlank);
}
