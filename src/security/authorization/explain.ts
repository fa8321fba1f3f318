import type { AccessQuestion } from "../authentication/mod.ts";
import { ClientRules, type Fallback, type Judgement } from "./client-rules.ts";
import type { RuleSet } from "./rule-set.ts";
import type { Subject } from "./subject.ts";

/** A human-readable decision. */
export interface Explanation {
  readonly allowed: boolean;
  /** Line number of the deciding rule; 0 if no rule matches. */
  readonly line: number;
  /** The text of the rule, or the reason why no rule matches. */
  readonly text: string;
}

/** Finds the deciding rule for a request, with the same code as a running broker. */
export function explain(rules: RuleSet, subject: Subject, question: AccessQuestion, fallback: Fallback): Explanation {
  const { allowed, rule } = judge(new ClientRules(rules.bind(subject), rules.shared, fallback), question);
  if (rule !== null) return { allowed, line: rule.rule.line, text: rule.rule.text };
  return { allowed, line: 0, text: withoutRule(question, fallback) };
}

/** Explains the decision for a request that no rule matches. */
export function withoutRule({ action }: AccessQuestion, fallback: Fallback): string {
  return action === "connect"
    ? "no rule denies it, so authenticated clients may connect"
    : `no rule matches, and the default is ${fallback}`;
}

/** Evaluates the request. */
export function judge(rules: ClientRules, question: AccessQuestion): Judgement {
  switch (question.action) {
    case "connect":
      return rules.connect();
    case "publish":
      return rules.publish(question.topic);
    case "receive":
      return rules.receive(question.topic);
    case "subscribe":
      return rules.subscribe(question.target);
  }
}
