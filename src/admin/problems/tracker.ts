import type { NamedFinding, ProblemName } from "./table.ts";

/** A problem that needs an operator now. */
export interface CurrentProblem {
  readonly kind: ProblemName;
  /** The affected flow, node, listener or similar. May be empty. */
  readonly subject: string;
  /** The tenant that owns the subject. */
  readonly tenant?: string;
  /** When the problem was first detected, in milliseconds since the Unix epoch. */
  readonly since: number;
  /** For problems that are counted: the number of occurrences since then. */
  readonly count?: number;
}

/** A counted problem lasts until its counter has not grown for this long. */
const quietMilliseconds = 60_000;

/** Turns the findings of successive snapshots into problems that begin and end. */
export class ProblemTracker {
  /** The last values of the counters. They are 0 when the broker starts. */
  #totals = new Map<string, number>();
  #entries = new Map<string, { readonly problem: CurrentProblem; readonly lastAt: number }>();
  #warnings: readonly string[] = [];

  /** The problems as of the last snapshot, in the order of their findings. */
  get problems(): CurrentProblem[] {
    return Array.from(this.#entries.values(), ({ problem }) => problem);
  }

  /** The lines that the current problems contribute to /health. */
  get warnings(): readonly string[] {
    return this.#warnings;
  }

  /** @param time milliseconds since the Unix epoch */
  record(time: number, findings: readonly NamedFinding[]): void {
    const [entries, totals] = [this.#entries, this.#totals];
    this.#entries = new Map();
    this.#totals = new Map();
    const warnings = new Set<string>();
    for (const { kind, subject = "", tenant, total, warning } of findings) {
      const key = JSON.stringify([kind, subject, tenant]);
      const last = entries.get(key);
      const lasts = last !== undefined && (total === undefined || Math.abs(time - last.lastAt) < quietMilliseconds);
      const problem: CurrentProblem = lasts
        ? last.problem
        : { kind, subject, ...(tenant === undefined ? {} : { tenant }), since: time };
      if (total === undefined) this.#entries.set(key, { problem, lastAt: time });
      else {
        this.#totals.set(key, total);
        const growth = total - (totals.get(key) ?? 0);
        const count = (problem.count ?? 0) + growth;
        if (growth > 0) this.#entries.set(key, { problem: { ...problem, count }, lastAt: time });
        else if (lasts) this.#entries.set(key, last);
      }
      if (warning !== undefined && this.#entries.has(key)) warnings.add(warning);
    }
    this.#warnings = [...warnings];
  }
}
