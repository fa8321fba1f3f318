import { fillToAllow, fillToDeny, type PatternTemplate } from "./pattern-template.ts";
import type { Conditions, Subject } from "./subject.ts";
import type { TopicPattern } from "./topic-pattern.ts";

/** Actions as bit flags, so that one rule can cover several. */
export const Action = { connect: 1, publish: 2, subscribe: 4, receive: 8 } as const;

/** The rank of `forbid` rules, which come before all other rules, even the rules in a client's credentials. */
export const forbidRank = -1;

/** An access rule. A `forbid` rule is a deny rule with {@link forbidRank}. */
export interface Rule {
  readonly effect: "allow" | "deny";
  /** Bits of {@link Action}. */
  readonly actions: number;
  /** Null: any topic. */
  readonly topics: PatternTemplate | null;
  readonly who: Conditions;
  /** Rules are evaluated by ascending rank, then by line number. */
  readonly rank: number;
  /** Line number in the file; 0 for a rule from the client's credentials. */
  readonly line: number;
  /** The source text. */
  readonly text: string;
}

/** Comparator for evaluation order. */
export function inOrder(one: Rule, other: Rule): number {
  return one.rank - other.rank || one.line - other.line;
}

/** A rule that applies to a client, with the client's names substituted. */
export interface BoundRule {
  readonly rule: Rule;
  /** Null: any topic. */
  readonly pattern: TopicPattern | null;
}

/** Returns a client's rules in evaluation order. Both lists must be in that order. */
export function withOwnRules(ofFile: readonly BoundRule[], own: readonly BoundRule[]): readonly BoundRule[] {
  if (own.length === 0) return ofFile;
  const forbidding = ofFile.findLastIndex(({ rule }) => rule.rank === forbidRank) + 1;
  return [...ofFile.slice(0, forbidding), ...own, ...ofFile.slice(forbidding)];
}

/** Binds a rule whose conditions match the client. Returns null if its placeholders cannot be substituted. */
export function bindRule(rule: Rule, subject: Subject): BoundRule | null {
  if (rule.topics === null) return { rule, pattern: null };
  const pattern = rule.effect === "allow" ? fillToAllow(rule.topics, subject) : fillToDeny(rule.topics, subject);
  return pattern === null ? null : { rule, pattern };
}
