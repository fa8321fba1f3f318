import fc from "fast-check";
import { finishNow } from "../../../src/foundation/base/mod.ts";
import { type TopicName, topicName } from "../../../src/foundation/protocol/mod.ts";
import { fuzz, type FuzzBudget } from "../../../test/kit/fuzz-run.ts";
import { explain } from "../../../src/security/authorization/explain.ts";
import { parseRuleLine } from "../../../src/security/authorization/rule-line.ts";
import { parseRuleText } from "../../../src/security/authorization/rule-text.ts";
import type { Subject } from "../../../src/security/authorization/subject.ts";

const characters = fc.constantFrom("a", "b", "/", "+", "#", "%", "c", "u", "$", ".", "", "\\", '"', " ");
const name = fc.array(characters, { maxLength: 6 }).map((parts) => parts.join(""));
const pattern = fc.constantFrom("own/%c/#", "own/%c", "own/x%c/#", "own/%c%c/+", "own/%u/%c", "own/%u-%c/#");

/** The topic level that a rule reserves for the client: the rule's second level after substitution. */
function ownLevel(rule: string, clientId: string, userName: string): string {
  return (rule.split("/")[1] ?? "").replaceAll(/%[cu]/g, (sign) => (sign === "%c" ? clientId : userName));
}

/**
 * Checks that a rule with a placeholder allows only topics below the client's own level, for any client name, and that
 * parsing an arbitrary line never throws.
 */
export function run(budget: FuzzBudget): number {
  const property = fc.property(pattern, fc.tuple(name, name, name), fc.string(), (text, names, line) => {
    const [clientId, userName, below] = names;
    parseRuleLine(`allow publish ${line}`, 1);
    parseRuleLine(line, 1);
    const rules = finishNow(parseRuleText(`allow publish ${text}`, "file"));
    const subject: Subject = { clientId, userName, groups: [], address: "192.0.2.7", listener: "mqtt" };
    for (const topic of [`own/${clientId}/${below}`, `own/${below}`, `own/${below}/${below}`, `own/${userName}/a`]) {
      if (/[+#]/.test(topic)) continue;
      const question = { action: "publish", topic: topicName(topic) } as const;
      const { allowed } = explain(rules, subject, question, "deny");
      if (allowed && (topic as TopicName).split("/")[1] !== ownLevel(text, clientId, userName)) {
        throw new Error(`${text} allows ${topic} to ${JSON.stringify({ clientId, userName })}`);
      }
    }
  });
  return fuzz(property, budget);
}
