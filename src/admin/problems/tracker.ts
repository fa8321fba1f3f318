import type { NamedFinding, ProblemName } from "./table.ts";

/** A problem that needs an operator now. */
export interface CurrentProblem {
  readonly kind: ProblemName;
  /** The affected flow, node, listener or similar. May be empty. */
  readonly subject: string;
  /** Identifies the problem, if its subject can change. */
  readonly key?: string;
  /** The tenant that owns the subject. */
  readonly tenant?: string;
  /** The names in the subject. */
  readonly about?: Readonly<Record<string, string>>;
  /** When the problem was first detected, in milliseconds since the Unix epoch. */
  readonly since: number;
  /** For problems that are counted: the number of occurrences since then. */
  readonly count?: number;
}

/** A problem that has cleared. */
export interface EndedProblem extends CurrentProblem {
  /** When the end was detected; for a counted problem, its last occurrence. */
  readonly until: number;
}

/** Returns a text that is equal in all snapshots of a problem. */
export function problemKeyOf({ kind, key, subject, tenant, about }: Omit<NamedFinding, "loss">): string {
  return JSON.stringify([kind, key ?? subject, tenant, about?.["file"]]);
}

const recentMilliseconds = 86_400_000;
/** The limit applies to each kind, so that frequent refusals do not evict a loss of messages. */
const recentPerKindMax = 5;

/** A counted problem lasts until its counter has not grown for this long. */
const quietMilliseconds = 60_000;

/** Turns the findings of successive snapshots into problems that begin and end. */
export class ProblemTracker {
  /** The last values of the counters. They are 0 when the broker starts. */
  #totals = new Map<string, number>();
  #entries = new Map<string, Entry>();
  /** When each finding with a grace period was first detected. */
  #firstDetections = new Map<string, number>();
  #warnings: readonly string[] = [];
  #recent: readonly EndedProblem[] = [];

  /** The problems that ended in the last 24 hours, newest first. */
  get recent(): readonly EndedProblem[] {
    return this.#recent;
  }

  /** The problems as of the last snapshot, in the order of their findings. */
  get problems(): CurrentProblem[] {
    return Array.from(this.#entries.values(), ({ problem }) => problem);
  }

  /** The lines that the current problems contribute to /health. */
  get warnings(): readonly string[] {
    return this.#warnings;
  }

  /**
   * Returns the problems that have ended since the last snapshot, followed by the problems that have started.
   * @param time milliseconds since the Unix epoch
   */
  record(time: number, findings: readonly NamedFinding[]): (CurrentProblem | EndedProblem)[] {
    const [entries, totals, firstDetections] = [this.#entries, this.#totals, this.#firstDetections];
    this.#entries = new Map();
    this.#totals = new Map();
    this.#firstDetections = new Map();
    const warnings = new Set<string>();
    for (const finding of findings) {
      const { kind, subject = "", tenant, about, total, warning, loss, graceSeconds } = finding;
      const key = problemKeyOf({ ...finding, subject });
      const last = entries.get(key);
      const since = firstDetections.get(key) ?? time;
      if (graceSeconds !== undefined) {
        this.#firstDetections.set(key, since);
        if (time - since < graceSeconds * 1000) continue;
      }
      const lasts = last !== undefined && (total === undefined || Math.abs(time - last.lastAt) < quietMilliseconds);
      const problem: CurrentProblem = {
        ...(lasts ? last.problem : { kind, ...(tenant !== undefined && { tenant }), since }),
        subject,
        ...(finding.key !== undefined && { key: finding.key }),
        ...(about && { about }),
      };
      if (loss !== undefined) {
        const firstAt = lasts ? problem.since : Math.floor(loss.firstAt);
        const facts = loss.count > 0 && { count: loss.count };
        this.#entries.set(key, { problem: { ...problem, ...facts, since: firstAt }, lastAt: time });
      } else if (total === undefined) this.#entries.set(key, { problem, lastAt: time });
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
    const ended = onlyIn(entries, this.#entries).map(({ problem, lastAt }) =>
      Object.assign({ until: problem.count === undefined ? time : lastAt }, problem),
    );
    this.#remember(time, ended);
    return [...ended, ...onlyIn(this.#entries, entries).map(({ problem }) => problem)];
  }

  #remember(time: number, ended: readonly EndedProblem[]): void {
    const all = [...ended, ...this.#recent].filter(({ until }) => time - until < recentMilliseconds);
    this.#recent = [...Map.groupBy(all, ({ kind }) => kind).values()]
      .flatMap((ofKind) => ofKind.slice(0, recentPerKindMax))
      .toSorted((one, other) => other.until - one.until);
  }
}

interface Entry {
  readonly problem: CurrentProblem;
  readonly lastAt: number;
}

/** A problem that has started again between two snapshots has the same key, but another start. */
function onlyIn(entries: ReadonlyMap<string, Entry>, others: ReadonlyMap<string, Entry>): Entry[] {
  return [...entries].flatMap(([key, entry]) => (others.get(key)?.problem.since === entry.problem.since ? [] : entry));
}
