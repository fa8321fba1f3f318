/** Builds lines of Akasa's access file. */

/** Limits the length of a line, which is parsed again whenever one of its users connects. */
const usersPerRuleMax = 20;

/** Quotes a word of a rule if necessary. */
export function word(value: string): string {
  return /[\s"]/.test(value) ? `"${value.replaceAll(/["\\]/g, "\\$&")}"` : value;
}

/** A topic filter in which `%` is an ordinary character. */
export function literalFilter(filter: string): string {
  return word(filter.replaceAll("%", "%%"));
}

/** Conditions that together match these users, one for each rule. */
export function userConditions(names: readonly string[]): string[] {
  return Array.from({ length: Math.ceil(names.length / usersPerRuleMax) }, (_, part) =>
    names
      .slice(part * usersPerRuleMax, (part + 1) * usersPerRuleMax)
      .map((name) => `user=${word(name)}`)
      .join(" "),
  );
}

/** Adds a comment line before the rules and an empty line after them. Returns no lines if there are no rules. */
export function titled(title: string, rules: readonly string[]): string[] {
  return rules.length === 0 ? [] : [`# ${title}`, ...rules, ""];
}
