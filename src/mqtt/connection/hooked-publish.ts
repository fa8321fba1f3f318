import type { PublishFrame } from "../../foundation/codec/mod.ts";
import {
  type Delayed,
  type Dropped,
  hookFailureOf,
  HookMessage,
  type HookRunner,
  type PublishRight,
  type Refused,
} from "../hooks/mod.ts";
import { PacketType, ReasonCode } from "../../foundation/protocol/mod.ts";
import type { Topic } from "../router/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import { DropReason, PublishOutcome, type Session } from "../session/mod.ts";
import { failureIn } from "./failure-code.ts";
import {
  acknowledgePublish,
  delayAndAcknowledge,
  publishAndAcknowledge,
  type PublishOrigin,
  refuseForNow,
  refusePublish,
} from "./acknowledge-publish.ts";
import { authorizeTarget, targetDenied, targetUnchecked } from "./authorize-target.ts";
import { ConnectedClient } from "./connected-client.ts";
import type { Connection } from "./connection.ts";
import { awaitResult, type PacketSteps } from "./packet-steps.ts";
import { reportDenied } from "./report-denial.ts";
import { type PublishPreview, RuleLookahead } from "./rule-lookahead.ts";
import { keepAliveWhileWaiting } from "./waiting-pings.ts";

type PublishVerdict = Refused | Dropped | Delayed | null;

/**
 * Runs the publish hooks on the shard's `live` message and applies their verdict.
 * @returns the remaining steps if a hook is asynchronous
 */
export function publishThroughHooks(
  connection: Connection,
  session: Session,
  frame: PublishFrame,
  topic: Topic,
  preview: PublishPreview,
): PacketSteps | null {
  const { live, dependencies, turn, hookBudget, lookaheads } = connection.context;
  const lookahead = lookaheads.get(connection);
  const early = lookahead?.take();
  if (early !== undefined)
    return checkAndFinish(connection, session, frame, early.message.show(live), topic, early.verdict);
  const { hooks } = dependencies;
  const message = new HookMessage(live, new ConnectedClient(session.clientId, connection));
  const begin = turn.elapsed;
  const verdict = lookahead?.decide(message, preview) ?? runHooks(hooks, message);
  hookBudget.use(turn.elapsed - begin);
  if (!(verdict instanceof Promise)) return checkAndFinish(connection, session, frame, message, topic, verdict);
  message.keep();
  const origin = { qos: frame.qos, packetId: frame.packetId };
  return finishLater(connection, session, origin, message, topic, verdict);
}

function* finishLater(
  connection: Connection,
  session: Session,
  origin: PublishOrigin,
  message: HookMessage,
  topic: Topic,
  verdict: Promise<PublishVerdict>,
): PacketSteps {
  const result = yield* awaitResult(verdict);
  const { lookaheads } = connection.context;
  if (connection.partial !== null && !lookaheads.has(connection))
    lookaheads.set(connection, new RuleLookahead(connection));
  const rest = checkAndFinish(connection, session, origin, message, topic, result);
  if (rest !== null) yield* rest;
}

/** Applies the verdict of the hooks, after checking a rewritten topic if the configuration requires that. */
function checkAndFinish(
  connection: Connection,
  session: Session,
  origin: PublishOrigin,
  message: HookMessage,
  topic: Topic,
  verdict: PublishVerdict,
): PacketSteps | null {
  const isPublished = verdict?.kind !== "refused" && verdict?.kind !== "dropped";
  const needsCheck =
    connection.context.settings.checksRewrittenTopics && isPublished && message.routedTopic !== topic.name;
  const refusal = needsCheck ? authorizeTarget(connection, rightOf(message)) : null;
  const reachable = isPublished ? waitForLinks(connection, origin, message, topic, verdict) : null;
  if (!(refusal instanceof Promise) && reachable === null) {
    finish(connection, session, origin, message, topic, refusal ?? verdict);
    return null;
  }
  message.keep();
  // `origin` may be the shard's scratch frame, which the next packet overwrites.
  const { qos, packetId } = origin;
  if (reachable !== null) keepAliveWhileWaiting(connection);
  const check = {
    target: message.topic,
    refusal: Promise.all([refusal, reachable]).then(([result]) => result),
    verdict,
  };
  return finishAfterCheck(connection, session, { qos, packetId }, message, topic, check);
}

/** See `SessionClaims.reachable` and `SessionClaims.pace`. */
function waitForLinks(
  { context }: Connection,
  { qos }: PublishOrigin,
  message: HookMessage,
  topic: Topic,
  verdict: PublishVerdict,
): Promise<void> | null {
  const { claims, router } = context.dependencies;
  if (claims === null) return null;
  const { routedTopic } = message;
  const target = routedTopic === topic.name ? topic : router.topics.findName(routedTopic);
  // A delayed message is paced when it is due.
  const mustPace = verdict?.kind !== "delayed" && claims.mustPace(message, message.payloadBytes, target);
  if (!mustPace) return qos > 0 ? claims.reachable(target) : null;
  message.keep();
  return claims.pace(message.result(), target);
}

/** An asynchronous check of a rewritten topic, and the verdict that applies if the check passes. */
interface PendingCheck {
  readonly target: string;
  readonly refusal: Promise<Refused | null>;
  readonly verdict: PublishVerdict;
}

function* finishAfterCheck(
  connection: Connection,
  session: Session,
  origin: PublishOrigin,
  message: HookMessage,
  topic: Topic,
  check: PendingCheck,
): PacketSteps {
  const refusal = yield* awaitResult(check.refusal);
  // A hook that timed out is still running, and may have changed the topic again during the check.
  const verdict = message.topic === check.target ? check.verdict : targetDenied;
  finish(connection, session, origin, message, topic, refusal ?? verdict);
}

function runHooks(hooks: HookRunner, message: HookMessage): PublishVerdict | Promise<PublishVerdict> {
  if (hooks.authorizePublish === null) return runBeforePublish(hooks, message);
  const answer = hooks.decide(hooks.authorizePublish, rightOf(message));
  if (answer instanceof Promise) {
    return answer.then((later) => (later?.kind === "refused" ? later : runBeforePublish(hooks, message)));
  }
  return answer?.kind === "refused" ? answer : runBeforePublish(hooks, message);
}

function runBeforePublish(hooks: HookRunner, message: HookMessage): PublishVerdict | Promise<PublishVerdict> {
  return hooks.beforePublish === null ? null : hooks.decide(hooks.beforePublish, message);
}

function rightOf({ client, topic, qos, retain }: HookMessage): PublishRight {
  return { client: client as ConnectedClient, topic, qos, retain, will: false };
}

function finish(
  connection: Connection,
  session: Session,
  origin: PublishOrigin,
  message: HookMessage,
  topic: Topic,
  verdict: PublishVerdict,
): void {
  const { live, dependencies } = connection.context;
  const { hooks, router } = dependencies;
  // A hook may have disconnected the publisher.
  if (connection.phase !== "open") return;
  if (verdict?.kind === "refused") {
    const { reasonCode, reason = "a hook refused the message", summary = reason } = verdict;
    const code = failureIn(PacketType.puback, reasonCode);
    note(connection, message, summary);
    reportDenied(connection, "publish", message.topic, code, summary);
    message.seal();
    // An error is not temporary: a message that makes a hook throw would block its publisher forever.
    const isTemporary = verdict === targetUnchecked || hookFailureOf(verdict) === "overload";
    if (isTemporary) refuseForNow(connection, origin, { reasonCode: code, reason, dropReason: DropReason.rateLimited });
    else refusePublish(connection, origin, code, reason);
    return;
  }
  if (verdict?.kind === "dropped") {
    note(connection, message, "");
    message.seal();
    connection.context.dependencies.journal.begin();
    acknowledgePublish(connection, session, origin, verdict.reasonCode ?? ReasonCode.success);
    return;
  }
  const { routedTopic } = message;
  const target = routedTopic === topic.name ? topic : router.topics.findName(routedTopic);
  const refusal = target === topic ? null : router.refusalOf(target);
  if (refusal !== null) {
    message.seal();
    refusePublish(connection, origin, refusal.reasonCode, refusal.reason);
    return;
  }
  let publication = live as Publication;
  if (message.shows(live)) message.applyTo(live, target);
  else publication = message.result();
  if (verdict?.kind === "delayed") {
    delayAndAcknowledge(connection, session, origin, { publication, topic: target, delay: verdict });
    message.seal();
    return;
  }
  const outcome = publishAndAcknowledge(connection, session, origin, publication, target);
  if (hooks.afterPublish === null) {
    message.seal();
    return;
  }
  // Pass the message as it was published, including the changes made by hooks.
  const published = message.changed ? new HookMessage(publication, message.client) : message;
  if (message.changed) message.seal();
  const event = { message: published, matched: outcome === PublishOutcome.matched };
  hooks.observe(hooks.afterPublish, event, published);
}

/** Records the refusal for later diagnosis. */
function note({ clientId, context }: Connection, { routedTopic }: HookMessage, reason: string): void {
  context.statistics.recentRefusals.note(clientId, routedTopic, reason, context.turn.now);
}
