import type { AclGrant } from "../authentication/mod.ts";
import { Action, type BoundRule, bindRule } from "./rule.ts";
import { ruleTopics, withImplied } from "./rule-line.ts";
import { conditions, type Subject } from "./subject.ts";

/** Parses the rules from a client's credentials. Returns an error message if they are invalid. */
export function grantRules(grants: readonly AclGrant[], subject: Subject): BoundRule[] | string {
  const bound: BoundRule[] = [];
  for (const { effect, actions, topics } of grants) {
    let bits = 0;
    for (const action of actions) bits |= Action[action];
    for (const topic of topics) {
      const template = ruleTopics(topic, effect);
      if (typeof template === "string") return template;
      const text = `${effect} ${actions.join()} ${topic}`;
      const rule = bindRule(
        { effect, actions: withImplied(effect, bits), topics: template, who: conditions({}), rank: 0, line: 0, text },
        subject,
      );
      if (rule !== null) bound.push(rule);
    }
  }
  return bound;
}
