import type { TopicName } from "../../foundation/protocol/mod.ts";
import { ClientRules, type Fallback } from "./client-rules.ts";
import { Action, type BoundRule, type Rule } from "./rule.ts";
import type { RuleSet } from "./rule-set.ts";
import { concerns, type Subject } from "./subject.ts";

/** What is known about a user who has not connected yet. */
export type NewUser = Pick<Subject, "userName" | "tenant" | "allowsSlash">;

/** A topic level and client ID that no rule is likely to name. */
const anyName = "\u{f8ff}";
/** Each try evaluates all rules. With more allow rules, one of them is assumed to apply. */
const triesMax = 1000;

/** True if the user may publish to some topic, with the most favorable client ID, address and listener. */
export function mayPublishAnything(set: RuleSet, user: NewUser, fallback: Fallback): boolean {
  const subject = { ...user, clientId: anyName, groups: [], address: "", listener: "" };
  const anywhere = { clients: null, addresses: null, listeners: null };
  const applies = ({ effect, who }: Rule): boolean =>
    concerns(effect === "allow" ? { ...who, ...anywhere } : who, subject);
  const bound = set.bind(subject, applies);
  const rules = new ClientRules(bound, set.shared, fallback);
  const allowing = [...bound, ...(set.shared?.rules ?? [])].filter(
    ({ rule }) => rule.effect === "allow" && (rule.actions & Action.publish) !== 0,
  );
  if (allowing.length > triesMax) return true;
  return [anyName, ...allowing.map(exampleTopic)].some((topic) => rules.publish(topic as TopicName).allowed);
}

function exampleTopic({ pattern }: BoundRule): string {
  if (pattern === null) return anyName;
  return [...pattern.levels, ...(pattern.open ? [null] : [])].map((level) => level ?? anyName).join("/");
}
