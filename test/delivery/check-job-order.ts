// Jobs keep their order across a worker's groups.
import { hadFullWindow, mayReplay, mayWait } from "./drop-ledger.ts";
import { overlaps, type ReferenceBroker } from "./reference-broker.ts";
import type { Session } from "./reference-sessions.ts";
import { type Delivery, type Message, nameOf, storeFaults } from "./trace.ts";

type Identified = Delivery & { readonly message: Message };

/** Compares the first deliveries of a session's jobs. */
export function* checkJobOrder(broker: ReferenceBroker): Generator<{ rule: string; detail: string }> {
  for (const session of broker.sessions) {
    const seen: Identified[] = [];
    for (const late of session.deliveries.filter((each): each is Identified => each.message !== null && !each.retain)) {
      if (seen.some(({ message, group }) => message === late.message && group === late.group)) continue;
      const early = seen.find((each) => mustFollow(broker, each, late) && !mayPass(broker, session, each, late));
      seen.push(late);
      if (early === undefined) continue;
      yield {
        rule: "job-order",
        detail: `${session.client} got ${nameOf(early.message)} before ${nameOf(late.message)}`,
      };
    }
  }
}

/** Jobs that compete for the client's window are served oldest first, regardless of their publisher. */
function mustFollow(broker: ReferenceBroker, early: Identified, late: Identified): boolean {
  if (early.group === null || late.group === null) return false;
  // QoS 0 passes the jobs that wait for a window, but a will does not.
  const isLateQueued = late.message.qos > 0 || mayWait(broker, late.message);
  if (early.qos === 0 && !early.message.isWill && isLateQueued && (early.message.qos === 0 || late.qos > 0))
    return false;
  if (early.qos > 0 && late.qos > 0) return broker.precedes(late.message, early.message);
  return broker.isPublishedBefore(late.message, early.message);
}

/** Each case needs evidence in the trace that the client could not have been sent the older message. */
function mayPass(broker: ReferenceBroker, session: Session, early: Identified, late: Identified): boolean {
  const { trace, sessions } = broker;
  const period = { from: trace.settledBefore(late.message.sentAt), to: late.at };
  if (trace.had(storeFaults, period.from, period.to) || trace.had(["crash"], period.from, period.to)) return true;
  // QoS 0 passes a job that follows the retained message of its topic, which waits for the window.
  const followsRetained = early.topic !== late.topic && mayReplay(trace, session, broker.routingOf(late.message));
  if (early.qos === 0 && followsRetained && hadFullWindow(session, early.connection, period)) return true;
  // A job may have been with another member, or in a group that the client had not joined.
  const members = sessions.flatMap((owner) => owner.subscriptions.map((each) => ({ owner, ...each })));
  for (const { owner, filter, possible, certain } of members) {
    if ((filter !== late.group && filter !== early.group) || !overlaps(possible, period)) continue;
    if (owner !== session || certain.from > period.from || certain.to < period.to) return true;
  }
  const isLarge = early.message.size === "large" || late.message.size === "large";
  if (isLarge && session.connections.some(({ options }) => options.smallPackets === true)) return true;
  // Shards number their messages separately. Messages that waited together for an offline client move together.
  const returns = session.connections.filter(({ acceptedAt }) => acceptedAt > period.from && acceptedAt < period.to);
  const moveTogether =
    returns.length === 1 &&
    !trace.had(["restart"], period.from, period.to) &&
    session.connections.every(
      ({ openedAt, leftAt }) => leftAt < period.from || openedAt > trace.settledAfter(early.message.sentAt),
    );
  return trace.shardsMax > 1 && returns.length > 0 && !moveTogether;
}
