// Compares the nodes' reports on one file, to decide whether it may enter etcd and whether a new node may use its own.
import type { FileReport, NodeReport } from "./document.ts";
import type { LocalDocument } from "./local-document.ts";

/** True for a node of a new cluster that has no content of its own in some file. */
export function abstains(report: NodeReport): boolean {
  return Object.values(report).some((file) => file.abstains === true);
}

/** The nodes' copies of a file. A missing file counts only if an operator may have deleted it from the cluster. */
export function copiesOf({ file, isHeld }: LocalDocument, reports: readonly NodeReport[]): FileReport[] {
  const mayBeDeleted = file.isRemovable === true && (isHeld || file.isManaged !== true);
  const copies = reports.map((report) => report[file.id] ?? { version: 0, digest: "" });
  return copies.filter((copy) => copy.abstains !== true && (copy.digest !== "" || mayBeDeleted));
}

/** True if a new node's file can stand in for a document that etcd does not hold. */
export function isVouchedFor(local: LocalDocument, reports: readonly NodeReport[]): boolean {
  const { file, report, isBlank } = local;
  const copies = copiesOf(local, reports);
  const isEqual = ({ digest }: FileReport): boolean => digest === report.digest;
  if (copies.every(isEqual)) return true;
  // A join adapts the paths in a flow, and a flow that another node lacks too is only drift.
  if (file.isFlow === true) return !isBlank || copies.length < reports.length;
  // One blank peer proves nothing: the stored report of a replaced node of 0.4.0 can lack its files.
  return !isBlank && copies.some(isEqual);
}
