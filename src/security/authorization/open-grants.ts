import { forbidRank, type Rule } from "./rule.ts";
import { tokensOf } from "./rule-line.ts";

const levelsMax = 1000;

/**
 * Finds the allow rules that restrict nothing under a default of allow, because no deny rule for their topics follows.
 * It compares only the first level of the topics and the depth of a placeholder, so it can miss a rule.
 */
export class OpenGrants {
  /** The line of the first such rule, by its first level, and then by the depth of its first placeholder. */
  readonly #lines = new Map<string, Map<number, number>>();
  #isDecided = false;

  /** The line of the first such rule; null if there is none. */
  get firstLine(): number | null {
    let first = Infinity;
    for (const byDepth of this.#lines.values()) for (const line of byDepth.values()) first = Math.min(first, line);
    return this.#isDecided || first === Infinity ? null : first;
  }

  /** Call for each rule in the order of the file. */
  add({ effect, topics, rank, text, line }: Rule): void {
    if (topics === null || this.#isDecided) return;
    const [, actions, filter = "", condition] = tokensOf(text) ?? [];
    this.#isDecided = actions === "all" && filter === "#" && condition === undefined;
    const [first = ""] = filter.split("/", 1);
    const level = /[+#%]/.test(first) ? "+" : first;
    if (rank === forbidRank) return;
    if (effect === "allow") this.#open(level, depthOf(filter, /%[cu]/), line);
    else if (level === "+") this.#lines.clear();
    else for (const closed of [level, "+"]) this.#close(closed, depthOf(filter, /[+#%]/));
  }

  #open(level: string, depth: number, line: number): void {
    const byDepth = this.#lines.get(level) ?? new Map<number, number>();
    if (!byDepth.has(depth)) byDepth.set(depth, line);
    if (this.#lines.size < levelsMax) this.#lines.set(level, byDepth);
  }

  /** A denial with a fixed name in the place of a placeholder leaves the topics of all other clients open. */
  #close(level: string, wildcardDepth: number): void {
    const byDepth = this.#lines.get(level);
    if (byDepth === undefined) return;
    for (const depth of byDepth.keys()) if (wildcardDepth <= depth) byDepth.delete(depth);
    if (byDepth.size === 0) this.#lines.delete(level);
  }
}

/** Returns the index of the first level that contains the pattern; Infinity if there is none. */
function depthOf(filter: string, pattern: RegExp): number {
  const index = filter.split("/").findIndex((level) => pattern.test(level));
  return index === -1 ? Infinity : index;
}
