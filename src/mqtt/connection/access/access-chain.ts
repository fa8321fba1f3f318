// The chain of access rights: the client's permissions, then the `authorize…` hooks. Each link can deny a request, and
// a link that fails denies it temporarily. Callers see one decision, whichever link has made it.
import { allowed, type Decision } from "../../../security/authentication/mod.ts";
import { type Allowed, hookFailureOf, missingVerdictOf, refuse, type Refused } from "../../hooks/mod.ts";
import {
  type FilterTarget,
  filterText,
  localName,
  PacketType,
  ProtocolError,
  type Qos,
  ReasonCode,
  type TopicName,
} from "../../../foundation/protocol/mod.ts";
import { DeniedAction, discardOf } from "../../session/mod.ts";
import { refusePublish } from "../publish/acknowledge-publish.ts";
import { reportDiscarded } from "../publish/discarded-messages.ts";
import { ConnectedClient } from "../connected-client.ts";
import type { Connection } from "../connection.ts";
import { failureIn } from "../failure-code.ts";
import type { Passage } from "../publish/passage.ts";
import { reportDenied } from "./report-denial.ts";

type Pending<Result> = Result | Promise<Result>;

interface MessageFlags {
  readonly qos: Qos;
  readonly retain: boolean;
}

/** Decides on a message or a will. Allocates nothing without hooks. */
export function decidePublish(
  connection: Connection,
  topic: TopicName,
  flags: MessageFlags,
  kind: "message" | "will",
): Pending<Decision> {
  const decision = connection.permissions?.mayPublish(topic) ?? allowed;
  if (connection.context.dependencies.hooks.authorizePublish === null) return decision;
  return ifAllowed(decision, publishHooks(connection, topic, flags, kind));
}

/** The client receives this reason, so it does not name the target. */
const targetReason = "the access rules do not allow publishing to the rewritten topic";

/** The refusal of a rewritten topic that cannot be checked. */
export const targetDenied: Refused = refuse(ReasonCode.notAuthorized, targetReason);

/** {@link decidePublish} for the topic that hooks have set. Without `acl.check_rewritten_topics`, only `forbid`. */
export function decideTarget(
  connection: Connection,
  topic: TopicName,
  flags: MessageFlags,
  kind: "message" | "will",
): Pending<Decision> {
  const { context, permissions } = connection;
  if (!context.settings.checksRewrittenTopics && permissions?.forbids?.(topic) !== true) return allowed;
  const decision = decidePublish(connection, topic, flags, kind);
  return decision instanceof Promise ? decision.then(withoutTarget) : withoutTarget(decision);
}

function withoutTarget(decision: Decision): Decision {
  if (decision.allowed || decision.isTemporary === true || decision.reasonCode !== undefined) return decision;
  return { ...decision, reason: targetReason };
}

function publishHooks(
  connection: Connection,
  topic: TopicName,
  { qos, retain }: MessageFlags,
  kind: "message" | "will",
): () => Pending<Decision> {
  const { dependencies, turn, hookBudget } = connection.context;
  const { hooks } = dependencies;
  const right = {
    client: new ConnectedClient(connection),
    topic: localName(topic),
    qos,
    retain,
    will: kind === "will",
  };
  return () => {
    const begin = turn.elapsed;
    const verdict = hooks.authorizePublish && hooks.decide(hooks.authorizePublish, right);
    hookBudget.use(turn.elapsed - begin);
    return decisionOf(verdict, `a hook refused the ${kind}`);
  };
}

/** Refuses a PUBLISH unless the decision allows it. @throws ProtocolError during an outage */
export function applyDecision(connection: Connection, passage: Passage, decision: Decision): "pass" | "end" {
  // A hook may have disconnected the publisher.
  if (connection.session === null) return "end";
  if (decision.allowed) return "pass";
  passage.message?.seal();
  const { statistics } = connection.context;
  const { reason } = decision;
  // The hook may mean to allow the message, so it must not be acknowledged without an error.
  const isTemporary =
    decision.isTemporary === true || (decision.missingVerdict !== undefined && connection.version !== 5);
  const { qos, topic } = passage;
  const discard = discardOf(decision);
  // MQTT 3.1.1 could only acknowledge and discard the message. After a disconnect, the client sends it again.
  if (isTemporary && qos > 0) {
    reportDiscarded(connection, qos, topic.name, discard);
    throw new ProtocolError(ReasonCode.serverBusy, "4.13", reason);
  }
  statistics.denied[DeniedAction.publish] = (statistics.denied[DeniedAction.publish] as number) + 1;
  const reasonCode = failureIn(PacketType.puback, decision.reasonCode ?? ReasonCode.notAuthorized);
  reportDenied(connection, "publish", localName(topic.name), reasonCode, reason);
  refusePublish(connection, passage, topic.name, { ...discard, reasonCode });
  return "end";
}

/** Decides on one filter of a SUBSCRIBE. */
export function decideSubscribe(connection: Connection, target: FilterTarget, qos: Qos): Pending<Decision> {
  const { context, permissions } = connection;
  const decision = permissions?.maySubscribe(context.streams?.withoutPosition(connection, target) ?? target) ?? allowed;
  return ifAllowed(decision, () => askSubscribeHooks(connection, target, qos));
}

/** Decides whether a user keeps a subscription of its own session. */
export function decideKeep(connection: Connection, target: FilterTarget, qos: Qos): Pending<Decision> {
  const { context, permissions } = connection;
  // A stream or queue checks the permissions before each delivery, and its reader pauses at its position.
  const isConsumer = context.streams?.addresses(connection, target.filter) === true;
  const decision = isConsumer ? allowed : (permissions?.mayKeep?.(target) ?? allowed);
  return ifAllowed(decision, () => askSubscribeHooks(connection, target, qos));
}

/** True for a denial that an error of the hook or service may have caused. Such a denial never deletes data. */
export function isInconclusive(decision: Decision): boolean {
  if (decision.allowed) return false;
  return decision.isTemporary === true || decision.isUnconfirmed === true || decision.missingVerdict === "unclear";
}

function askSubscribeHooks(connection: Connection, target: FilterTarget, qos: Qos): Pending<Decision> {
  const { hooks } = connection.context.dependencies;
  if (hooks.authorizeSubscribe === null) return allowed;
  const right = { client: new ConnectedClient(connection), filter: filterText(target), qos };
  return decisionOf(hooks.decide(hooks.authorizeSubscribe, right), "a hook refused a filter");
}

function ifAllowed(decision: Pending<Decision>, next: () => Pending<Decision>): Pending<Decision> {
  if (decision instanceof Promise) return decision.then((later) => ifAllowed(later, next));
  return decision.allowed ? next() : decision;
}

function decisionOf(verdict: Pending<Allowed | Refused | null>, defaultReason: string): Pending<Decision> {
  if (verdict instanceof Promise) return verdict.then((later) => decisionOf(later, defaultReason));
  if (verdict?.kind !== "refused") return allowed;
  const { reasonCode, reason = defaultReason } = verdict;
  const missingVerdict = missingVerdictOf(verdict);
  if (missingVerdict !== null) return { allowed: false, reasonCode, reason, missingVerdict };
  return { allowed: false, reasonCode, reason, isTemporary: hookFailureOf(verdict) !== null };
}
