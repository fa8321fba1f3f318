// The order of one publisher's messages, and the turns of newest-value topics.
import { hadFullWindow, mayReplay } from "./drop-ledger.ts";
import { legacyClient } from "./history.ts";
import type { ReferenceBroker } from "./reference-broker.ts";
import type { Session } from "./reference-sessions.ts";
import { type Delivery, type Message, nameOf, type Period, type Violation } from "./trace.ts";

type Identified = Delivery & { readonly message: Message };

/** No delivery, live or retained, precedes the first live delivery of an earlier message of the same publisher. */
export function* checkOrder(broker: ReferenceBroker): Generator<Violation> {
  for (const session of broker.sessions) {
    const seen: Identified[] = [];
    for (const late of session.deliveries.filter(isDirect)) {
      const isFirst = !late.retain && !seen.some(({ message, retain }) => message === late.message && !retain);
      const early = seen.find(
        (each) =>
          isFirst && broker.isPublishedBefore(late.message, each.message) && !mayPass(broker, session, each, late),
      );
      seen.push(late);
      if (early === undefined) continue;
      const detail = `${session.client} got ${nameOf(early.message)} before ${nameOf(late.message)}`;
      yield { rule: ruleOf(early, late), detail };
    }
  }
}

function isDirect(delivery: Delivery): delivery is Identified {
  return delivery.message !== null && delivery.group === null;
}

function ruleOf(early: Identified, late: Identified): string {
  if (early.retain) return early.topic === late.topic ? "order-retained" : "order-retained-other-topic";
  if (early.message.isWill || late.message.isWill) return "order-will";
  return early.message.connection === late.message.connection ? "order" : "order-reconnect";
}

function mayPass(broker: ReferenceBroker, session: Session, early: Identified, late: Identified): boolean {
  if (passesWindow(broker, session, early, late) || passesFullQueue(broker, session, early)) return true;
  if (isDropUndone(broker, session, late)) return true;
  const isNewest = broker.isNewestValue(early.topic);
  // Between shards, a failing store holds up neither QoS 0, nor wills, nor messages for sessions that are not stored.
  const isUnstored = early.connection.options.expirySeconds === 0 && late.message.acknowledgedAt > early.at;
  if (
    broker.trace.shardsMax > 1 &&
    (early.qos === 0 || early.message.isWill || isUnstored) &&
    broker.trace.had(["failing"], late.message.sentAt, early.at)
  )
    return true;
  if (early.retain && isUncommittedValue(broker, session, early.message)) return true;
  if (areWillsOfOneShutdown(broker, early.message, late.message)) return true;
  if (areWillsOfOneCrash(broker, early.message, late.message)) return true;
  if (isNewest && early.topic === late.topic) return false;
  // A topic that changes during a replay is listed with its new value. The live copy follows in its place.
  if (early.retain && early.topic !== late.topic && mayReplay(broker.trace, session, broker.routingOf(early.message)))
    return true;
  // A newest value takes the place of the value that it replaces.
  return isNewest && mayHaveWaited(broker, session, late);
}

/** Only QoS 0 passes messages that wait for the window or a failing store. A will keeps its place on its topic. */
function passesWindow({ trace }: ReferenceBroker, session: Session, early: Identified, late: Identified): boolean {
  if (early.qos > 0 || early.message.isWill) return false;
  const isWillOfConnection = late.message.isWill && late.message.sentAt > early.connection.acceptedAt;
  if (isWillOfConnection && late.topic === early.topic) return false;
  const period = { from: trace.settledBefore(early.at), to: early.at };
  return hadFullWindow(session, early.connection, period) || trace.had(["failing"], period.from, period.to);
}

/** A queue holds only as many QoS 0 messages for the sake of their order as its message limit. */
function passesFullQueue({ trace, copies }: ReferenceBroker, session: Session, early: Identified): boolean {
  if (early.qos > 0) return false;
  const since = trace.settledBefore(early.at);
  const waiting = copies.filter(({ session: receiver, message, qosMin, deliveries }) => {
    if (receiver !== session || qosMin > 0 || message === early.message || message.sentAt > early.at) return false;
    return deliveries.some(({ at }) => at > since);
  });
  return waiting.length >= (trace.setup.settings.max_in_mem_pending_messages ?? Infinity);
}

/** Returns true if a crash may have brought back a message that had been dropped or replaced just before. */
function isDropUndone({ trace }: ReferenceBroker, session: Session, late: Identified): boolean {
  return trace.drops.some(
    ({ client, message, at }) =>
      client === session.client &&
      message === late.message &&
      trace.had(["crash"], at, Math.min(late.at, trace.settledAfter(at))),
  );
}

/** Returns true if the session subscribed while a failing store held the retained value on its way between shards. */
function isUncommittedValue({ trace }: ReferenceBroker, { subscriptions }: Session, value: Message): boolean {
  return (
    trace.shardsMax > 1 &&
    subscriptions.some(
      ({ possible: { from } }) =>
        from > value.sentAt && from < value.acknowledgedAt && trace.had(["failing"], from, from),
    )
  );
}

/** A shutdown publishes the will of a connection whose input still waits, and shards do not wait for each other. */
function areWillsOfOneShutdown({ trace }: ReferenceBroker, early: Message, late: Message): boolean {
  if (trace.setup.shards === 1 || trace.setup.settings.max_messages_per_second === undefined) return false;
  return early.isWill && late.isWill && early.connection.end === "restart" && late.connection.end === "takeover";
}

/** Returns true if a crash may have left both wills unpublished in the store, where each shard restores its own. */
function areWillsOfOneCrash({ trace }: ReferenceBroker, early: Message, late: Message): boolean {
  if (trace.shardsMax === 1 || !early.isWill || !late.isWill) return false;
  const { leftAt } = late.connection;
  return trace.had(["crash"], Math.max(leftAt, early.connection.openedAt), trace.settledAfter(leftAt));
}

/** Returns true if a broker with one shard might not have sent the message immediately. */
function mayHaveWaited(broker: ReferenceBroker, session: Session, late: Identified): boolean {
  const { trace } = broker;
  const { options, acceptedAt, sessionPresent } = late.connection;
  const since = trace.settledBefore(late.message.sentAt);
  if (sessionPresent && acceptedAt > since) return true;
  if (mayTakeTurns(broker, session, { from: since, to: late.at })) return true;
  const open = session.deliveries.filter(
    ({ qos, at, acknowledgedAt }) => qos > 0 && at <= late.at && acknowledgedAt > since,
  );
  if (open.filter((each) => each !== late).length >= (options.receiveMaximum ?? 128)) return true;
  // A 3.1.1 client has a smaller window for QoS 2.
  if (options.client === legacyClient && open.filter(({ qos }) => qos === 2).length >= 20) return true;
  if (!trace.setup.durable || session.connections.every((each) => each.options.expirySeconds === 0)) return false;
  const dropped = trace.drops.filter(({ client, at }) => client === session.client && at > since && at < late.at);
  return open.some(({ qos }) => qos === 2) || dropped.some(({ message }) => (message?.qos ?? 2) === 2);
}

/** Returns true if a job may have waited for the session, whose own messages then queue for their turn. */
function mayTakeTurns({ copies, trace }: ReferenceBroker, session: Session, { from, to }: Period): boolean {
  return copies.some(({ session: member, group, message, routing }) => {
    if (member !== session || group === null || routing.from > to) return false;
    const jobs = trace.deliveries.filter((job) => job.message === message && job.group === group);
    if (jobs.length > 0) return jobs.some(({ at }) => at > from);
    return trace.drops.some(({ client, at }) => client?.startsWith("$backlog/") === true && at > from);
  });
}

/** While a newest-value topic waits in a queue, no other newest-value topic gets several turns. */
export function* checkTurns(broker: ReferenceBroker): Generator<Violation> {
  const { drops } = broker.trace;
  for (const { message, session, routing, isCertain, qosMin, group } of broker.copies) {
    if (!isCertain || group !== null || qosMin === 0 || !broker.isNewestValue(message.topic)) continue;
    const turns = new Map<string, number>();
    const drop = drops.find(
      ({ client, reason, at }) => client === session.client && reason !== "replaced" && at > routing.from,
    );
    for (const { topic, at, dup, retain, message: other } of session.deliveries) {
      if (at > routing.from && (topic === message.topic || at > (drop?.at ?? Infinity))) break;
      if (dup || retain || (other?.sentAt ?? 0) < routing.to || !broker.isNewestValue(topic)) continue;
      turns.set(topic, (turns.get(topic) ?? 0) + 1);
    }
    if (Math.max(...turns.values()) > 1) yield { rule: "starved", detail: `${nameOf(message)} for ${session.client}` };
  }
}
