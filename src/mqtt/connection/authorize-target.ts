// `acl.check_rewritten_topics`: checks the topic that `beforePublish` hooks set against the publisher's permissions.
import { allowed, type Decision } from "../../security/authentication/mod.ts";
import { type HookRunner, type PublishRight, refuse, type Refused } from "../hooks/mod.ts";
import { ReasonCode, type TopicName } from "../../foundation/protocol/mod.ts";
import { DeniedAction } from "../session/mod.ts";
import type { Connection } from "./connection.ts";

type Authorization = Refused | null | Promise<Refused | null>;

/** The client receives this reason, so it does not name the target. */
export const targetDenied: Refused = refuse(
  ReasonCode.notAuthorized,
  "the access rules do not allow publishing to the rewritten topic",
);

/** The refusal while the source of the access rights is unavailable. */
export const targetUnchecked: Refused = refuse(ReasonCode.notAuthorized, "the access rights cannot be checked now");

/**
 * Applies the checks that a PUBLISH to the target would pass: the access rules, then the `authorizePublish` hooks.
 * @returns null if the client may publish there
 */
export function authorizeTarget(connection: Connection, right: PublishRight): Authorization {
  // The setter of `message.topic` has validated the name.
  const decision = connection.permissions?.mayPublish(right.topic as TopicName) ?? allowed;
  if (decision instanceof Promise) return decision.then((later) => afterAccessRules(connection, right, later));
  return afterAccessRules(connection, right, decision);
}

function afterAccessRules({ context }: Connection, right: PublishRight, decision: Decision): Authorization {
  if (!decision.allowed) {
    if (decision.isTemporary === true) return targetUnchecked;
    const { denied } = context.statistics;
    denied[DeniedAction.publish] = (denied[DeniedAction.publish] as number) + 1;
    return targetDenied;
  }
  return authorizeByHooks(context.dependencies.hooks, right);
}

/** Runs the `authorizePublish` hooks. Returns null unless a hook refuses. */
export function authorizeByHooks(hooks: HookRunner, right: PublishRight): Authorization {
  if (hooks.authorizePublish === null) return null;
  const answer = hooks.decide(hooks.authorizePublish, right);
  return answer instanceof Promise ? answer.then(refusalIn) : refusalIn(answer);
}

function refusalIn(answer: Refused | { readonly kind: "allowed" } | null): Refused | null {
  return answer?.kind === "refused" ? answer : null;
}
