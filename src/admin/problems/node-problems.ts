// The problems that concern one node of a cluster. Each node shares them, so that the status of any node is complete.

import type { ClusterStatus } from "../../server/broker/mod.ts";
import { clusterProblems } from "./cluster-problems.ts";
import { flowProblems } from "./flow-problems.ts";
import { type ProblemName, problemTable } from "./table.ts";
import type { CurrentProblem } from "./tracker.ts";

/** The rows of `clusterProblems` that only the affected node can find. */
const ownClusterProblems: ReadonlySet<string> = new Set<ProblemName>([
  "nodeUnreachable",
  "nodePartitioned",
  "linkSlow",
  "nodeNotReady",
  "etcdRestarted",
  "storeReplaced",
]);

/** Each change of the list is a write to etcd. */
const sharedMax = 50;
const subjectLengthMax = 500;

/** A problem with the node that has it. A problem that every node finds by itself has no node. */
export type LocatedProblem = CurrentProblem & { readonly node?: string };

function isOfOneNode({ kind }: CurrentProblem): boolean {
  if (kind in clusterProblems) return ownClusterProblems.has(kind);
  // The name of a problem begins with the kind of its subject.
  return !(kind in flowProblems) && !/^(?:stream|queue|group|clientIdConflict)/.test(kind);
}

/**
 * Returns what the other nodes show of this node's problems. Counts are omitted, because they change all the time.
 * Beyond the limit, each kind and tenant keeps its newest problems, and has one more item that counts the others.
 */
export function sharedProblemsOf(problems: readonly CurrentProblem[]): CurrentProblem[] {
  const own = problems.filter(isOfOneNode);
  const omitted = new Set(inTurns(own).slice(sharedMax));
  const shown = own
    .filter((problem) => !omitted.has(problem))
    .map((problem) => {
      const { count: _, ...shared } = problem;
      return Object.assign(shared, { subject: problem.subject.slice(0, subjectLengthMax) });
    });
  return [...shown, ...groupsOf([...omitted]).map(summaryOf)];
}

function groupsOf(problems: readonly CurrentProblem[]): CurrentProblem[][] {
  return [...Map.groupBy(problems, ({ kind, tenant = "" }) => `${kind} ${tenant}`).values()];
}

/** The newest problem of each group comes first, then the second of each. In a turn, tenants come last. */
function inTurns(problems: readonly CurrentProblem[]): CurrentProblem[] {
  return groupsOf(problems.toSorted((one, other) => other.since - one.since))
    .flatMap((group) =>
      group.map((problem, turn) => ({ problem, rank: 2 * turn + Number(problem.tenant !== undefined) })),
    )
    .toSorted((one, other) => one.rank - other.rank)
    .map(({ problem }) => problem);
}

function summaryOf(group: readonly CurrentProblem[]): CurrentProblem {
  const { kind, tenant, since } = group.at(-1) as CurrentProblem;
  const subject = `${group.length} more, which only their own node lists`;
  const about = { omitted: String(group.length) };
  return { kind, ...(tenant !== undefined && { tenant }), key: "omitted", subject, about, since };
}

/** True for an item that counts the problems which a node does not share. */
export function isSummary({ about }: Pick<CurrentProblem, "about">): boolean {
  return about?.["omitted"] !== undefined;
}

/**
 * Adds the problems of the other running nodes to this node's problems.
 * @param tenant only this tenant's problems are added, and no node is named
 */
export function withOtherNodes(
  own: readonly CurrentProblem[],
  cluster: ClusterStatus | null,
  tenant: string | undefined,
): readonly LocatedProblem[] {
  if (cluster === null) return own;
  // A node with a later version may have more rows.
  const others = (cluster.problemsElsewhere ?? []).filter((problem) => Object.hasOwn(problemTable, problem.kind));
  const known = others as readonly LocatedProblem[];
  if (tenant !== undefined) return [...own, ...known.filter((problem) => problem.tenant === tenant).map(withoutNode)];
  return [...own.map((problem) => (isOfOneNode(problem) ? { ...problem, node: cluster.node } : problem)), ...known];
}

function withoutNode(located: LocatedProblem): CurrentProblem {
  const { node: _, ...problem } = located;
  return problem;
}
