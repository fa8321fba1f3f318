import type { TopicFilter, TopicName } from "../../foundation/protocol/mod.ts";
import { Action, type BoundRule, inOrder } from "./rule.ts";
import { coversFilter, matchesTopic, overlapsFilter } from "./topic-pattern.ts";

/** Returns the first connect rule, or null. */
export function connectRule(rules: readonly BoundRule[]): BoundRule | null {
  return rules.find(({ rule }) => (rule.actions & Action.connect) !== 0) ?? null;
}

/** Returns the first rule that matches the action (publish or receive) and the topic, or null. */
export function topicRule(rules: readonly BoundRule[], action: number, topic: TopicName): BoundRule | null {
  for (const bound of rules) if (ruleMatchesTopic(bound, action, topic)) return bound;
  return null;
}

/** True if the rule matches the action and the topic. */
export function ruleMatchesTopic({ rule, pattern }: BoundRule, action: number, topic: TopicName): boolean {
  return (rule.actions & action) !== 0 && (pattern === null || matchesTopic(pattern, topic));
}

/** Returns the first subscribe rule that matches the filter, or null. */
export function subscribeRule(rules: readonly BoundRule[], filter: TopicFilter): BoundRule | null {
  for (const bound of rules) if (ruleMatchesFilter(bound, filter)) return bound;
  return null;
}

/**
 * True if the rule matches a subscription. An allow rule must cover the whole filter, but a deny rule only has to
 * overlap it: a client that may not read `secret/#` may not subscribe to `#`.
 */
export function ruleMatchesFilter({ rule, pattern }: BoundRule, filter: TopicFilter): boolean {
  if ((rule.actions & Action.subscribe) === 0) return false;
  if (pattern === null) return true;
  return rule.effect === "allow" ? coversFilter(pattern, filter) : overlapsFilter(pattern, filter);
}

/** Returns the rule that is evaluated first. */
export function earlier(one: BoundRule | null, other: BoundRule | null): BoundRule | null {
  if (one === null || other === null) return one ?? other;
  return inOrder(one.rule, other.rule) <= 0 ? one : other;
}
