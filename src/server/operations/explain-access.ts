import type { AccessAnswer, AccessQuestion, Authorizer, Principal } from "../../security/authentication/mod.ts";

/** Controls how much an explanation reveals of the access rules. */
export interface RuleVisibility {
  /** True: the explanation names the file and line of the deciding rule, but does not quote it. */
  readonly hidesRuleText?: boolean;
}

/** Asks the authorizer which rule decides. */
export async function explainAccess(
  authorizer: Authorizer,
  principal: Principal,
  question: AccessQuestion,
  { hidesRuleText = false }: RuleVisibility,
): Promise<AccessAnswer> {
  await principal.identity.externalAccess?.prepare?.(question);
  const { allowed, explanation, summary = explanation, isFinal = false } = authorizer.explain(principal, question);
  return { allowed, explanation: hidesRuleText ? summary : explanation, isFinal };
}
