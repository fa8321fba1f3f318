import type { Fault } from "../../foundation/base/mod.ts";
import { joinLosses, type Loss } from "../../mqtt/session/mod.ts";
import type { Snapshot } from "./snapshot.ts";

/** `critical`: data is lost or clients are not served, now or imminently. `warning`: an operator should look. */
export const severities = ["critical", "warning"] as const;

/** One occurrence of a problem in a snapshot. */
export interface Finding {
  /** The affected flow, node, listener or similar. Default: none. */
  readonly subject?: string;
  /** Identifies the occurrence, if its subject can change while it lasts. */
  readonly key?: string;
  /** The tenant that owns the subject, and also sees the problem. */
  readonly tenant?: string | undefined;
  /** See {@link Fault.about}. */
  readonly about?: Fault["about"];
  /** A line for `warnings` in /health. That is unauthenticated: quote no error, and no name that a tenant chose. */
  readonly warning?: string | undefined;
  /** Makes the finding a counter, which is a problem until a minute after it last grew. */
  readonly total?: number;
  /** Makes the finding a problem only after it has lasted for this long. */
  readonly graceSeconds?: number;
  /** The entry in the table of losses. */
  readonly loss?: Pick<Loss, "id" | "count" | "firstAt">;
}

/** A row in the table of problems. */
export interface ProblemDefinition<Input = Snapshot> {
  readonly severity: (typeof severities)[number];
  /** One sentence that says what is wrong. */
  readonly summary: string;
  /** What the operator should do. Commands and keys are in backticks. */
  readonly remedy: string;
  /** The line in `akasa status`. Default: the summary and the subject. */
  readonly message?: (subject: string, about: NonNullable<Fault["about"]>) => string;
  /** The Prometheus rule. By default it is named after the row, reads `akasa_problems`, and fires at once. */
  readonly alert?: { readonly name?: string; readonly expression?: string; readonly forMinutes?: number };
  /** @param time milliseconds since the Unix epoch */
  readonly find: (snapshot: Input, time: number) => readonly Finding[];
}

/** Rows by name. */
export type ProblemRows<Name extends string, Input = Snapshot> = Readonly<Record<Name, ProblemDefinition<Input>>>;

/** Returns the finding if the condition holds. */
export function when(condition: boolean | undefined, finding: Finding = {}): Finding[] {
  return condition === true ? [finding] : [];
}

/** Finds the faults of one kind. Without `warningOf`, /health does not show their subjects. */
export function faultsOf(kind: Fault["kind"], warningOf?: (subject: string) => string): ProblemDefinition["find"] {
  return ({ gauges: { faults = [] } }) =>
    faults
      .filter((fault) => fault.kind === kind)
      .map(({ subject, tenant, about }) => ({ subject, tenant, about, warning: warningOf?.(subject) }));
}

/** The end of the remedy of every loss. */
export const clearOrAccept = "Then run `akasa losses clear`, or `akasa losses accept` if the loss is intended.";

/** Finds the losses of one kind. Each names its first client. */
export function lossesOf(
  problem: Loss["problem"],
  subjectOf: (loss: Loss, first: Loss["samples"][number]) => string,
): (snapshot: Snapshot) => Finding[] {
  return ({ gauges: { losses = [] } }) =>
    joinLosses(losses.filter((loss) => loss.problem === problem)).map((loss) => {
      const { id, tenant, cause, source, reason, samples } = loss;
      const [first = { clientId: "", topic: "", lastAt: 0 }] = samples;
      const about = { loss: id, clientId: first.clientId, topic: first.topic, cause, source, reason };
      return { key: id, subject: subjectOf(loss, first), tenant, about, loss };
    });
}

/** The subject of discarded messages. */
export function discardSubject({ cause, source, reason }: Loss, { clientId, topic }: Loss["samples"][number]): string {
  const why = cause === "access" || source === "" ? reason : `${cause} ${source} refuses it: ${reason}`;
  return `client ${clientId} publishes to ${topic}; ${why}`;
}
