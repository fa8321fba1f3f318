import type { HiddenRule, HiddenRules } from "../../../security/authorization/mod.ts";
import { safeText } from "../safe-text.ts";

/**
 * Returns one warning for each hidden access rule.
 * @param howToMove describes how the rule in `line` gets above the rule in `before`
 */
export function hiddenRuleLines(
  { items, incomplete }: HiddenRules,
  howToMove: (line: number, before: number) => string,
): string[] {
  const named = ({ line, text }: HiddenRule["hiddenBy"]): string =>
    `line ${line} (${safeText(text.replaceAll("\t", " "))})`;
  const remedyOf = ({ line, before, isRedundant }: HiddenRule): string => {
    if (before !== null) return `; ${howToMove(line, before)}`;
    return isRedundant ? ", which has the same effect" : ", which decides first in any position";
  };
  const lines = items.map((rule) => `${named(rule)} is hidden by ${named(rule.hiddenBy)}${remedyOf(rule)}`);
  return incomplete ? ["the search for hidden rules has stopped at its limit", ...lines] : lines;
}
