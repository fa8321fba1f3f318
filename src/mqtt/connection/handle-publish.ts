import { allowed, type Decision } from "../../security/authentication/mod.ts";
import { decodePublish, type PublishFrame } from "../../foundation/codec/mod.ts";
import type { HookRunner } from "../hooks/mod.ts";
import { localName, PacketType, ProtocolError, ReasonCode } from "../../foundation/protocol/mod.ts";
import type { Topic, TopicRefusal } from "../router/mod.ts";
import { DeniedAction, dropUnhandled, Limit, type Session } from "../session/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import { publishAndAcknowledge, type PublishOrigin, refusePublish } from "./acknowledge-publish.ts";
import type { ClientLimits } from "./client-limits.ts";
import type { Connection } from "./connection.ts";
import { publishThroughHooks } from "./hooked-publish.ts";
import { firstStop, gates, type Stop } from "./publish-gates.ts";
import { ReceivedAliases } from "./received-aliases.ts";
import { awaitResult, handleInSteps, type PacketSteps } from "./packet-steps.ts";
import { reportDenied } from "./report-denial.ts";
import type { PublishPreview } from "./rule-lookahead.ts";
import { Hold } from "./state.ts";
import { keepAliveWhileWaiting } from "./waiting-pings.ts";

const receiveMaximumOfV3 = 0xffff;

/** The topics that `strict_dollar_topics` reserves. */
const strictlyReserved = /^\$(?:share|CONTROL\/|SYS(?!\/broker\/connection\/[^/]*\/state$))/;

/** The refusal of a topic that only `strict_dollar_topics` reserves. */
export const strictDollarRefusal: TopicRefusal = {
  reasonCode: ReasonCode.notAuthorized,
  reason: "topics that begin with $SYS, $CONTROL or $share are reserved",
};

const streamRefusal: TopicRefusal = {
  reasonCode: ReasonCode.notAuthorized,
  reason: "this topic names a stream or queue; publish to a topic that its filter matches",
};

/** PUBLISH from a client (MQTT 5.0 section 3.3). */
export function handlePublish(
  connection: Connection,
  session: Session,
  first: number,
  bytes: Buffer,
  start: number,
  end: number,
): void {
  const { context } = connection;
  const frame = context.publishFrame;
  decodePublish(frame, first, bytes, start, end, connection.version);
  connection.messagesIn++;
  connection.bytesIn += frame.payloadEnd - frame.payloadStart;
  // An alias mapping takes effect even if the message is rejected below.
  const topic = topicOf(connection, frame);
  checkOffered(connection, frame);
  if (connection.input.state !== "accepting" && isSkipped(connection, first)) return;
  const { qos, packetId } = frame;
  // [MQTT-4.3.3-10] The packet identifier alone identifies a duplicate, regardless of DUP.
  if (qos === 2 && session.hasReceived(packetId)) {
    connection.acknowledgeAgain(PacketType.pubrec, packetId, ReasonCode.success);
    return;
  }
  if (qos > 0) checkReceiveMaximum(connection, session, qos);
  const refusal = refusalOf(connection, topic);
  // An extension needs no permission, because it concerns only the jobs that this connection holds.
  if (refusal === streamRefusal && qos === 0 && context.streams?.extend(connection, topic.name) === true) return;
  if (refusal !== null) {
    refuseTopic(connection, frame, topic, refusal);
    return;
  }
  const stop = firstStop(connection, topic);
  const rest =
    stop === null
      ? publish(connection, session, frame, topic)
      : passGates(connection, stop, topic, { first, body: bytes.subarray(start, end) });
  if (rest !== null) handleInSteps(connection, qos > 0 ? unlessSkipped(connection, first, rest) : rest, Hold.publish);
}

/** Takes the PUBLISH in the scratch frame through the gate that has stopped it, and through the later gates. */
function* passGates(
  connection: Connection,
  stop: Stop,
  named: Topic,
  { first, body }: { readonly first: number; readonly body: Buffer },
): PacketSteps {
  const frame = connection.context.publishFrame;
  let topic = named;
  let kept: Buffer | null = null;
  for (const gate of gates.slice(gates.indexOf(stop.gate))) {
    let result = gate === stop.gate ? stop.result : gate(connection, topic);
    while (result instanceof Promise) {
      kept ??= Buffer.from(body);
      const later = yield* awaitResult(result);
      decodePublish(frame, first, kept, 0, kept.length, connection.version);
      topic = topicOf(connection, frame);
      result = later === "again" ? gate(connection, topic) : (later ?? null);
    }
    if (result?.allowed === false) return deny(connection, topic, result);
  }
  const rest = connection.session === null ? null : publish(connection, connection.session, frame, topic);
  if (rest !== null) yield* rest;
}

/** Returns true if a takeover or a refusal has left the message to the client's retransmission. */
function isSkipped({ input: { leftover, refusal }, context, clientId }: Connection, first: number): boolean {
  if (refusal === null) return leftover?.skips(first) === true;
  dropUnhandled(context.dependencies, clientId, 1, refusal.dropReason);
  return true;
}

/** Runs the remaining steps of a PUBLISH, unless a takeover during a wait skips the message. */
function* unlessSkipped(connection: Connection, first: number, steps: PacketSteps): PacketSteps {
  for (let step = steps.next(); step.done !== true;) {
    const result = yield step.value;
    if (isSkipped(connection, first)) return;
    step = steps.next(result);
  }
}

function deny(connection: Connection, topic: Topic, decision: Extract<Decision, { allowed: false }>): void {
  const { publishFrame, statistics } = connection.context;
  // MQTT 3.1.1 could only acknowledge and discard the message. After a disconnect, the client sends it again.
  if (decision.isTemporary === true && publishFrame.qos > 0) {
    throw new ProtocolError(ReasonCode.serverBusy, "4.13", decision.reason);
  }
  statistics.denied[DeniedAction.publish] = (statistics.denied[DeniedAction.publish] as number) + 1;
  reportDenied(connection, "publish", localName(topic.name), ReasonCode.notAuthorized, decision.reason);
  refusePublish(connection, publishFrame, ReasonCode.notAuthorized, decision.reason);
}

function refuseTopic(connection: Connection, frame: PublishFrame, topic: Topic, refusal: TopicRefusal): void {
  const { reasonCode, reason } = refusal;
  if (reasonCode === ReasonCode.topicNameInvalid) connection.context.statistics.protocolErrors++;
  reportDenied(connection, "publish", localName(topic.name), reasonCode, reason);
  refusePublish(connection, frame, reasonCode, reason);
}

const preview: PublishPreview = (connection, first, bytes, start, end) => {
  const { context, session, permissions } = connection;
  const frame = context.publishFrame;
  decodePublish(frame, first, bytes, start, end, connection.version);
  checkOffered(connection, frame);
  if (frame.qos === 2 && (frame.dup || session?.hasReceived(frame.packetId) !== false)) return "unknown";
  const { topicAlias } = frame;
  // An alias is set only in its packet's turn.
  if (frame.topicEnd > frame.topicStart) frame.topicAlias = 0;
  const topic = topicOf(connection, frame);
  frame.topicAlias = topicAlias;
  if (!isHooked(context.dependencies.hooks, topic)) return "unhooked";
  if (refusalOf(connection, topic) !== null) return "unknown";
  if (permissions !== null && permissions.mayPublish(topic.name) !== allowed) return "unknown";
  fillLive(connection, frame, topic);
  return "hooked";
};

function fillLive(connection: Connection, frame: PublishFrame, topic: Topic): void {
  const { context } = connection;
  const { live } = context;
  live.fill(frame, topic, connection.clientId, context.turn.now);
  if (context.dependencies.dispatcher.recordsUserNames) live.userName = connection.identity.userName ?? "";
  if (frame.retain && context.settings.checksRetainedSource) live.author = context.retainedAuthors.of(connection);
}

function publish(connection: Connection, session: Session, frame: PublishFrame, topic: Topic): PacketSteps | null {
  const { context } = connection;
  const { live } = context;
  fillLive(connection, frame, topic);
  if (connection.namespace !== null && session.tenant !== null) {
    session.tenant.messagesReceived++;
    session.tenant.payloadBytesReceived += frame.payloadEnd - frame.payloadStart;
  }
  const { hooks, claims } = context.dependencies;
  if (hooks.publishes && isHooked(hooks, topic)) return publishThroughHooks(connection, session, frame, topic, preview);
  const { qos, packetId } = frame;
  if (claims !== null && claims.mustPace(live, frame.payloadEnd - frame.payloadStart, topic)) {
    const kept = live.keep();
    return publishAfter(claims.pace(kept, topic), connection, session, { qos, packetId }, kept);
  }
  const reachable = qos === 0 || claims === null ? null : claims.reachable(topic);
  if (reachable !== null) return publishAfter(reachable, connection, session, { qos, packetId }, live.keep());
  publishAndAcknowledge(connection, session, frame, live, topic);
  return null;
}

function* publishAfter(
  wait: Promise<void>,
  connection: Connection,
  session: Session,
  origin: PublishOrigin,
  publication: Publication,
): PacketSteps {
  keepAliveWhileWaiting(connection);
  yield wait;
  const topic = connection.context.dependencies.router.topics.findName(publication.topic.name);
  publishAndAcknowledge(connection, session, origin, publication, topic);
}

/** Returns whether any hook matches the topic. The result is cached in the topic. */
function isHooked(hooks: HookRunner, topic: Topic): boolean {
  if (topic.hookedAt !== hooks.filtersVersion) {
    topic.isHooked = hooks.wants(localName(topic.name));
    topic.hookedAt = hooks.filtersVersion;
  }
  return topic.isHooked;
}

function topicOf(connection: Connection, frame: PublishFrame): Topic {
  const { limits, namespace } = connection;
  const prefixBytes = namespace === null ? 0 : namespace.prefixBytes;
  frame.prefixBytes = prefixBytes;
  const alias = frame.topicAlias;
  const { topicStart, topicEnd } = frame;
  if (alias === 0) {
    if (topicStart === topicEnd) {
      // [MQTT-4.7.3-1]
      throw new ProtocolError(ReasonCode.protocolError, "MQTT-4.7.3-1", "PUBLISH with neither topic nor alias");
    }
    const last = connection.lastTopic;
    // A connection keeps its namespace, so equal names from the client have equal prefixes.
    if (last !== null && last.isNamedAfter(prefixBytes, frame.bytes, topicStart, topicEnd)) return last;
    const topic = findTopic(connection, frame.bytes, topicStart, topicEnd);
    // A refused topic may be the placeholder for a name that is too long, and lack the prefix.
    if (topic.localRefusal === null) connection.lastTopic = topic;
    return topic;
  }
  // [MQTT-3.3.2-9] [MQTT-3.2.2-17] [MQTT-3.2.2-18]
  if (alias > limits.topicAliasMaximum) {
    throw new ProtocolError(
      ReasonCode.topicAliasInvalid,
      "MQTT-3.3.2-9",
      `topic alias ${alias}, the maximum is ${limits.topicAliasMaximum}`,
    );
  }
  const aliases = (connection.receivedAliases ??= new ReceivedAliases(limits.topicAliasMaximum));
  if (topicStart === topicEnd) {
    const topic = aliases.get(alias);
    // [MQTT-3.3.2-7]
    if (topic === undefined) {
      throw new ProtocolError(ReasonCode.protocolError, "3.3.2.3.4", `topic alias ${alias} was not set`);
    }
    return topic;
  }
  const topic = findTopic(connection, frame.bytes, topicStart, topicEnd);
  aliases.set(alias, topic);
  return topic;
}

/** Returns the topic that the client calls `bytes[start..end)`; see `TopicTable.find`. */
export function findTopic(connection: Connection, bytes: Buffer, start: number, end: number): Topic {
  const { namespace } = connection;
  if (namespace !== null) return namespace.find(bytes, start, end);
  return connection.context.dependencies.router.topics.find(bytes, start, end);
}

/** Returns why a topic from {@link findTopic} is reserved or exceeds this client's limits, or null. */
export function refusalOf(connection: Connection, topic: Topic): TopicRefusal | null {
  const { limits, namespace, context } = connection;
  const limit =
    namespace === null
      ? topicLimit(limits, topic.levels, topic.size)
      : topicLimit(limits, topic.levels - namespace.mountLevels, topic.size - namespace.prefixBytes);
  if (limit !== null) {
    context.statistics.reached(Limit.topic);
    return limit;
  }
  const refusal = namespace === null ? topic.refusal : namespace.refusalOf(topic);
  if (refusal === null && context.streams !== null && isStreamAddress(connection, topic)) return streamRefusal;
  if (refusal !== null || !context.settings.strictDollarTopics || topic.name.charCodeAt(0) !== 0x24) return refusal;
  return strictlyReserved.test(context.namespaces.localName(topic.name)) ? strictDollarRefusal : null;
}

function isStreamAddress(connection: Connection, { name }: Topic): boolean {
  const { namespace, context } = connection;
  const local = namespace === null ? name : context.namespaces.localName(name);
  return (
    local.charCodeAt(namespace?.mountPoint.length ?? 0) === 0x24 &&
    context.streams?.addresses(connection, local) === true
  );
}

/** Returns why a topic name of this many levels and bytes exceeds the limits, or null. */
export function topicLimit(
  { topicLevelsMax, topicBytesMax }: ClientLimits,
  levels: number,
  size: number,
): TopicRefusal | null {
  if (levels <= topicLevelsMax && size <= topicBytesMax) return null;
  const reason =
    levels > topicLevelsMax
      ? `a topic name of ${levels} levels, the maximum is ${topicLevelsMax}`
      : `a topic name of ${size} bytes, the maximum is ${topicBytesMax}`;
  return { reasonCode: ReasonCode.topicNameInvalid, reason };
}

/** Rejects features that CONNACK announced as unavailable. */
function checkOffered({ limits }: Connection, frame: PublishFrame): void {
  // [MQTT-3.2.2-11]
  if (frame.qos > limits.maximumQos) {
    throw new ProtocolError(ReasonCode.qosNotSupported, "MQTT-3.2.2-11", `PUBLISH with QoS ${frame.qos}`);
  }
  // [MQTT-3.2.2-14]
  if (frame.retain && !limits.retainAvailable) {
    throw new ProtocolError(ReasonCode.retainNotSupported, "MQTT-3.2.2-14", "PUBLISH with RETAIN");
  }
}

/** [MQTT-3.3.4-7] */
function checkReceiveMaximum(connection: Connection, session: Session, qos: number): void {
  const maximum = connection.version === 5 ? connection.limits.receiveMaximum : receiveMaximumOfV3;
  const inflight = session.unreleased + connection.unacknowledged;
  if (inflight < maximum) return;
  const isTolerated = qos === 1 || session.unreleased < maximum;
  if (isTolerated && !connection.context.settings.strictInflight && inflight < receiveMaximumOfV3) return;
  throw new ProtocolError(
    ReasonCode.receiveMaximumExceeded,
    "MQTT-3.3.4-7",
    `more than ${maximum} unacknowledged messages`,
  );
}
