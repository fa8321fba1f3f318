import { forbidRank, type Rule } from "./rule.ts";
import { tokensOf } from "./rule-line.ts";
import type { Conditions } from "./subject.ts";

/** Each deny rule is compared with this many allow rules at most. */
const grantsMax = 32;

interface TopicRule {
  readonly rule: Rule;
  readonly levels: readonly string[];
}

/**
 * Finds the allow rules that restrict nothing under a default of allow, because no deny rule for their actions, topics
 * and clients follows. It can miss a rule in a long file.
 */
export class OpenGrants {
  #grants: TopicRule[] = [];
  #isDecided = false;

  /** The line of the first such rule; null if there is none. */
  get firstLine(): number | null {
    return this.#isDecided ? null : (this.#grants[0]?.rule.line ?? null);
  }

  /** Call for each rule in the order of the file. */
  add(rule: Rule): void {
    if (rule.topics === null || this.#isDecided) return;
    const [, actions, filter = "", condition] = tokensOf(rule.text) ?? [];
    this.#isDecided = actions === "all" && filter === "#" && condition === undefined;
    if (rule.rank === forbidRank) return;
    const added = { rule, levels: filter.split("/") };
    if (rule.effect === "deny") this.#grants = this.#grants.filter((grant) => !closes(added, grant));
    else if (this.#grants.length < grantsMax) this.#grants.push(added);
  }
}

function closes(denial: TopicRule, grant: TopicRule): boolean {
  return (
    (denial.rule.actions & grant.rule.actions) !== 0 &&
    reachesClients(denial.rule.who, grant) &&
    reachesTopics(denial, grant)
  );
}

/** A grant with a placeholder is for a fleet, which a denial for single clients leaves open. */
function reachesClients(denied: Conditions, { rule: { who }, levels }: TopicRule): boolean {
  if (denied.users !== null && who.users !== null) return !denied.users.isDisjointFrom(who.users);
  if (denied.anonymous && who.users !== null) return false;
  return !isNarrow(denied) || isNarrow(who) || !levels.some(hasPlaceholder);
}

function isNarrow({ users, clients, addresses, anonymous }: Conditions): boolean {
  return anonymous || users !== null || addresses !== null || clients?.every((id) => !id.endsWith("*")) === true;
}

/** Only a wildcard in the place of a placeholder reaches the topics of all other clients. */
function reachesTopics(denial: TopicRule, grant: TopicRule): boolean {
  for (const [index, granted] of grant.levels.entries()) {
    const denied = denial.levels[index];
    if (denied === "#" || granted === "#") return true;
    if (denied === "+") continue;
    if (denied === undefined || hasPlaceholder(granted)) return false;
    if (granted !== "+" && granted !== denied && !hasPlaceholder(denied)) return false;
  }
  return (denial.levels[grant.levels.length] ?? "#") === "#";
}

function hasPlaceholder(level: string): boolean {
  return /%[cu]/.test(level);
}
