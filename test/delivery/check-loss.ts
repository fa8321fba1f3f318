// Loss and duplicates outside shared groups, and the responses to publishers.
import { type DropLedger, isOverflowVictim, mayBeFull, mayDrop, mayWait } from "./drop-ledger.ts";
import { crashMayRepeat, isRevived, replayFollowsUnstored, responseFollowsUnstored } from "./exceptions.ts";
import { type Copy, matches, type ReferenceBroker } from "./reference-broker.ts";
import {
  type Delivery,
  type Identified,
  isResponsive,
  type Message,
  nameOf,
  stops,
  storeCheckMilliseconds,
  type Trace,
  type Violation,
} from "./trace.ts";
import { mayReplay } from "./waiting.ts";

/** Every certain copy is delivered or counted, at the latest when its client has been responsive for a while. */
export function* checkLoss(broker: ReferenceBroker, ledger: DropLedger): Generator<Violation> {
  for (const copy of broker.copies) {
    const { message, session, deliveries } = copy;
    if (copy.group !== null || !copy.isCertain || message.size === "empty") continue;
    const deadline = deadlineOf(broker, copy);
    if (deadline === null || deliveries.some(({ acknowledgedAt }) => acknowledgedAt < deadline)) continue;
    if (deadline === Infinity && deliveries.length > 0) continue;
    const isCounted = ledger.explain(
      message,
      (drop) =>
        drop.client === session.client &&
        // An acknowledged message is never refused afterwards.
        (drop.reason !== "store_refused" || copy.qosMin === 0 || message.isWill) &&
        (drop.reason !== "slow_consumer" || copy.qosMin === 0) &&
        (drop.reason !== "queue_full" || isOverflowVictim(broker, copy, drop.at)) &&
        mayDrop(broker, session, message, drop),
    );
    if (isCounted) continue;
    const drop = broker.trace.drops.find((each) => each.message === message && each.client === session.client);
    const rule = drop === undefined ? (deliveries.length > 0 ? "late" : "lost") : `dropped-${drop.reason}`;
    yield { rule, detail: `${nameOf(message)} for ${session.client}, due at ${Math.floor(deadline)}` };
  }
}

/** Returns when the copy is due; `Infinity` if its session ends first; null if it may vanish without being counted. */
function deadlineOf(broker: ReferenceBroker, { session, routing, qosMin, qosMax, message }: Copy): number | null {
  const { trace } = broker;
  const { connections, end } = session;
  const readyAt = replayFollowsUnstored(trace, session, routing.to);
  const responsiveAt = trace.settled.find(
    (at) => at >= readyAt && connections.some((connection) => isResponsive(connection, at, at)),
  );
  const until = responsiveAt ?? end.to;
  if (qosMin === 0) {
    const queuesQos0 = trace.setup.settings.queue_qos0_messages === true;
    const dueAt =
      qosMax > 0 ||
      queuesQos0 ||
      mayWait(broker, message) ||
      mayReplay(trace, session, routing) ||
      broker.isNewestValue(message.topic)
        ? until
        : readyAt;
    if (connections.some(({ acceptedAt, leftAt }) => acceptedAt < routing.from && leftAt > dueAt)) return dueAt;
    const mayBeInTransit = connections.some(
      ({ leftAt }) => leftAt < until && trace.settledAfter(leftAt) > routing.from,
    );
    if (!queuesQos0 || mayBeInTransit || trace.had(stops, routing.from, until)) return null;
  }
  if (responsiveAt !== undefined) return responsiveAt;
  // A message that was written to a broken connection counts as delivered.
  const isReset = connections.some((each) => each.end === "reset" && trace.settledAfter(each.leftAt) > routing.from);
  return isReset || trace.had(stops, routing.from, until) ? null : Infinity;
}

/** QoS 0 messages between undisturbed clients do not wait for a failing store. */
export function* checkQos0Continues(broker: ReferenceBroker): Generator<Violation> {
  const { trace } = broker;
  const { max_messages_per_second: rate, queue_qos0_messages: queuesQos0 } = trace.setup.settings;
  if (rate !== undefined || queuesQos0 === true) return;
  for (const {
    message,
    session,
    routing,
    isCertain,
    deliveries: [delivery],
  } of broker.copies) {
    if (!isCertain || message.qos > 0 || message.isWill || broker.isNewestValue(message.topic)) continue;
    if (delivery === undefined || delivery.at < routing.from + 3000 || mayReplay(trace, session, routing)) continue;
    if (mayWait(broker, message)) continue;
    const since = trace.settledBefore(routing.from);
    if (trace.changes.some(({ connection, sentAt }) => connection === message.connection && sentAt > since)) continue;
    if (isResponsive(delivery.connection, since, delivery.at) && message.connection.acceptedAt < since)
      yield { rule: "qos0-stalled", detail: `${nameOf(message)} for ${session.client}` };
  }
}

/** Every delivery has a subscription, the right QoS, and a cause if it is a duplicate. */
export function* checkDeliveries(broker: ReferenceBroker): Generator<Violation> {
  const { trace } = broker;
  const expected = new Set(broker.copies.flatMap(({ deliveries }) => deliveries));
  for (const delivery of trace.deliveries) {
    const { message, group, retain, dup, at, connection } = delivery;
    if (message === null) continue;
    const detail = `${nameOf(message)} to ${connection.options.client} at ${Math.floor(at)}`;
    const hasCause = group !== null || retain || expected.has(delivery) || isRevived(broker, connection);
    // A will needs a pass to reach its subscriber too, so no step of the clock separates it from the close.
    const isEarly = at < broker.routingOf(message).from || (message.isWill && at < Math.floor(message.sentAt) - 2);
    if (isEarly || !hasCause) yield { rule: message.isWill ? "unexpected-will" : "unexpected", detail };
    if (!dup && at > broker.expiryOf(message).to) yield { rule: "expired-delivery", detail };
  }
  for (const { message, session, deliveries, qosMin, qosMax, group } of broker.copies) {
    if (group !== null) continue;
    const detail = `${nameOf(message)} to ${session.client}`;
    if (deliveries.some(({ qos }) => qos < qosMin || qos > qosMax)) yield { rule: "qos", detail };
    if (deliveries.slice(1).some((again, index) => !mayRepeat(trace, deliveries[index] as Delivery, again)))
      yield { rule: "duplicate", detail };
  }
}

/** Returns true if a session may get the same message again. */
export function mayRepeat(trace: Trace, first: Delivery, again: Delivery): boolean {
  const { sentAt } = first.message as Message;
  // The broker cannot recognize a QoS 1 message that its publisher repeats.
  if (first.message?.qos === 1 && again.at > (first.message.firstResentAt ?? Infinity)) return true;
  if (first.connection === again.connection) return false;
  const hasCrashed = trace.had(["crash"], sentAt, again.at);
  if (hasCrashed && crashMayRepeat(trace, first as Identified)) return true;
  if (first.qos === 0 || isConfirmed(trace, first)) return false;
  if (first.qos === 2) return again.isRecognized;
  // [MQTT-4.4.0-1] A resent packet keeps its identifier, whether it comes from memory, the cache or the store.
  return (again.dup && again.packetId === first.packetId) || again.group !== null || hasCrashed;
}

/** Returns true if the broker has certainly handled the client's acknowledgement. */
export function isConfirmed(trace: Trace, { acknowledgedAt, connection }: Delivery): boolean {
  return trace.settledAfter(acknowledgedAt) < connection.leftAt;
}

/** Every QoS 1 and 2 message is acknowledged, unless it needs a store or a queue that takes no data. */
export function* checkResponses(broker: ReferenceBroker): Generator<Violation> {
  const { trace } = broker;
  for (const message of trace.messages) {
    const { from, to } = broker.routingOf(message);
    if (message.isWill || message.qos === 0 || message.size === "empty" || message.acknowledgedAt < to) continue;
    // A refusal stops only its own topic, except in the last moments of its connection.
    const isClosing = message.connection.leftAt < to + 2500;
    if (trace.mayBePaused(message.connection, from, isClosing ? null : message.topic)) continue;
    const isRefused = message.refusedAt < Infinity;
    if ((!isRefused && message.connection.leftAt < to) || trace.had(["failing"], from, to)) continue;
    if (
      mayMeetFullQueue(broker, message) ||
      (!isRefused && responseFollowsUnstored(trace, message.connection, from, to))
    )
      continue;
    if (trace.had(["full"], from, to)) {
      // Responses keep the order of their messages.
      const isWaiting = !isRefused && !trace.drops.some((drop) => drop.message === message && drop.client === null);
      if (isWaiting || mayNeedDisk(broker, message)) continue;
    }
    yield { rule: isRefused ? "refused" : "unacknowledged", detail: nameOf(message) };
  }
}

/** A full store accepts no message that an offline session would have to store. */
export function* checkRefusals({ trace, copies }: ReferenceBroker): Generator<Violation> {
  for (const { message, session, group, isCertain, qosMin } of copies) {
    const { sentAt, acknowledgedAt } = message;
    if (group !== null || !isCertain || qosMin === 0 || message.size === "empty" || acknowledgedAt === Infinity)
      continue;
    const isFull = trace.outages.some(
      ({ kind, from, to }) =>
        kind === "full" &&
        from + storeCheckMilliseconds < sentAt &&
        to - storeCheckMilliseconds > acknowledgedAt + 1 &&
        !trace.had(stops, from, acknowledgedAt),
    );
    const since = trace.settledBefore(sentAt);
    if (isFull && session.connections.every(({ openedAt, leftAt }) => leftAt < since || openedAt > acknowledgedAt))
      yield { rule: "not-refused", detail: `${nameOf(message)} for ${session.client}` };
  }
}

function mayMeetFullQueue(broker: ReferenceBroker, message: Message): boolean {
  const { trace } = broker;
  const drop = trace.drops.find(
    (each) => each.message === message && each.client === null && each.reason === "queue_full",
  );
  if (broker.policyOf(message) !== "refuse" || drop === undefined) return false;
  const since = trace.settledBefore(drop.at);
  return broker.sessions.some(
    (session) =>
      session.subscriptions.some(({ filter, possible }) => possible.to > since && matches(filter, message.topic)) &&
      mayBeFull(broker, session, message, drop.at),
  );
}

function mayNeedDisk(broker: ReferenceBroker, message: Message): boolean {
  if (message.retain === true || message.qos === 2) return true;
  const { trace } = broker;
  const { from, to } = broker.routingOf(message);
  const since = trace.settledBefore(from);
  // A group stores the messages that wait for a member, or that may move to another shard.
  const groupsNeedDisk = trace.shardsMax > 1 || trace.setup.settings.max_inflight_shared !== undefined;
  // Other shards learn of a change with a delay.
  if (trace.changes.some(({ sentAt }) => sentAt > since && sentAt < to)) return true;
  if (trace.connections.some(({ openedAt }) => openedAt > since && openedAt < to)) return true;
  return broker.copies.some(({ message: copied, session, group }) => {
    if (copied === message && group !== null && groupsNeedDisk) return true;
    // A job that is too large for its member returns to the group.
    const mayBeTooLarge = message.size === "large" && session.connections.some(({ options }) => options.smallPackets);
    if (copied === message && group !== null && mayBeTooLarge) return true;
    if (copied !== message || session.connections.every(({ options }) => options.expirySeconds === 0)) return false;
    const connection = session.connections.find((each) => isResponsive(each, since, to));
    const recent = session.deliveries.filter(({ at, qos }) => qos > 0 && at > since && at < to);
    const window = connection === undefined ? 0 : (connection.options.receiveMaximum ?? 128);
    return recent.length >= window || recent.some(({ qos }) => qos === 2);
  });
}
