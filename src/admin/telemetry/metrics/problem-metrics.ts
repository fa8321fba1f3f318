import { severities, problemNames, problemTable } from "../../problems/mod.ts";
import type { ReadMetric } from "./metric.ts";

/** The table of problems as a metric. It has no label for subjects, which may be names that clients chose. */
export const problemMetrics: readonly ReadMetric[] = [
  {
    type: "gauge",
    name: "akasa_problems",
    unit: "problems",
    help: "Current occurrences of each problem that akasa status can report; 0 if there is none.",
    labels: { problem: [], severity: severities },
    read: ({ problems }) =>
      problemNames.map((problem) => ({
        labels: { problem, severity: problemTable[problem].severity },
        value: problems.filter(({ kind }) => kind === problem).length,
      })),
  },
];
