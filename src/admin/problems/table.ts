// The table of problems. `akasa status`, /health, the dashboard, the metric `akasa_problems`, the Prometheus rules and
// the troubleshooting reference are all derived from it.

import { accessProblems } from "./access-problems.ts";
import { brokerProblems } from "./broker-problems.ts";
import { certificateProblems } from "./certificate-problems.ts";
import { clusterProblems } from "./cluster-problems.ts";
import { type Finding, type ProblemRows, severities } from "./definition.ts";
import { flowProblems } from "./flow-problems.ts";
import { storeProblems } from "./store-problems.ts";
import type { Snapshot } from "./snapshot.ts";

/** The name of a problem. The names are part of the API. */
export type ProblemName =
  | keyof typeof storeProblems
  | keyof typeof clusterProblems
  | keyof typeof certificateProblems
  | keyof typeof flowProblems
  | keyof typeof accessProblems
  | keyof typeof brokerProblems;

/** Every problem that a broker can report. */
export const problemTable: ProblemRows<ProblemName> = {
  ...storeProblems,
  ...clusterProblems,
  ...certificateProblems,
  ...flowProblems,
  ...accessProblems,
  ...brokerProblems,
};

/** The names of all problems, most severe first. */
export const problemNames: readonly ProblemName[] = severities.flatMap((severity) =>
  (Object.keys(problemTable) as ProblemName[]).filter((name) => problemTable[name].severity === severity),
);

/** A finding, with the name of its row. */
export type NamedFinding = Finding & { readonly kind: ProblemName };

/** Applies every row to a snapshot. */
export function findProblems(snapshot: Snapshot, time: number): NamedFinding[] {
  return problemNames.flatMap((kind) =>
    Array.from(problemTable[kind].find(snapshot, time), (finding) => ({ ...finding, kind })),
  );
}

/** Describes one occurrence of a problem in English. */
export function problemMessage(name: ProblemName, subject: string, about: Finding["about"] = {}): string {
  const { message, summary } = problemTable[name];
  // The subject of a summary is only a number of problems.
  if (message !== undefined && about["omitted"] === undefined) return message(subject, about);
  return `${summary.charAt(0).toLowerCase()}${summary.slice(1, -1)}${subject === "" ? "" : `: ${subject}`}`;
}
