import { forbidRank, type Rule } from "./rule.ts";
import { tokensOf } from "./rule-line.ts";

const levelsMax = 1000;

/**
 * Finds the allow rules that restrict nothing under a default of allow, because no deny rule for their topics follows.
 * It compares only the first level of the topics, so it can miss a rule, but never reports an effective rule.
 */
export class OpenGrants {
  /** The line of the first such rule, by its first level. */
  readonly #lines = new Map<string, number>();
  #isDecided = false;

  /** The line of the first such rule; null if there is none. */
  get firstLine(): number | null {
    return this.#isDecided ? null : (this.#lines.values().next().value ?? null);
  }

  /** Call for each rule in the order of the file. */
  add({ effect, topics, rank, text, line }: Rule): void {
    if (topics === null || this.#isDecided) return;
    const [, actions, filter = "", condition] = tokensOf(text) ?? [];
    this.#isDecided = actions === "all" && filter === "#" && condition === undefined;
    const [first = ""] = filter.split("/", 1);
    const level = /[+#%]/.test(first) ? "+" : first;
    if (rank === forbidRank) return;
    if (effect === "allow") {
      if (!this.#lines.has(level) && this.#lines.size < levelsMax) this.#lines.set(level, line);
    } else if (level === "+") this.#lines.clear();
    else for (const closed of [level, "+"]) this.#lines.delete(closed);
  }
}
