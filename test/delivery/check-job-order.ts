// Jobs keep their order across a worker's groups.
import { mayWait } from "./drop-ledger.ts";
import { jobMayPass } from "./exceptions.ts";
import type { ReferenceBroker } from "./reference-broker.ts";
import type { Session } from "./reference-sessions.ts";
import { type Identified, nameOf, overlaps, type Period } from "./trace.ts";
import { assignmentOf } from "./waiting.ts";

/** Compares the first deliveries of a session's jobs. */
export function* checkJobOrder(broker: ReferenceBroker): Generator<{ rule: string; detail: string }> {
  for (const session of broker.sessions) {
    const seen: Identified[] = [];
    for (const late of session.deliveries.filter((each): each is Identified => each.message !== null && !each.retain)) {
      if (seen.some(({ message, group }) => message === late.message && group === late.group)) continue;
      const early = seen.find(
        (each) =>
          mustFollow(broker, each, late) &&
          wasEntitled(broker, session, each, late) &&
          !resumesBeforeReturned(broker, session, each, late) &&
          !jobMayPass({ broker, session, early: each, late }),
      );
      seen.push(late);
      if (early === undefined) continue;
      yield {
        rule: "job-order",
        detail: `${session.client} got ${nameOf(early.message)} before ${nameOf(late.message)}`,
      };
    }
  }
}

/** Returns true if the worker could have got the older job when it was given the newer job. */
function wasEntitled(broker: ReferenceBroker, session: Session, early: Identified, late: Identified): boolean {
  const { from, to } = assignmentOf(broker, session, early);
  // A QoS 0 member gets nothing from the backlog while the group has a QoS 1 or 2 member, or its reservation.
  const isMixed = broker
    .membersOf(late.group)
    .some(({ qos, possible, session: { end } }) => qos > 0 && possible.from < to && end.to > from);
  if (late.qos === 0 && late.message.qos > 0 && isMixed) return false;
  if (early.group === late.group) return true;
  return session.subscriptions.some(
    ({ filter, certain }) => filter === late.group && certain.from < from && certain.to > to,
  );
}

/**
 * An offline worker gives a job back if the job's group has a connected member (MQTT 5.0 section 4.8.2). The worker's
 * next connection begins with the jobs that it has kept [MQTT-4.4.0-1], and may then get the older job again.
 */
function resumesBeforeReturned(
  broker: ReferenceBroker,
  session: Session,
  early: Identified,
  late: Identified,
): boolean {
  // The jobs of one group return together, except a QoS 2 job that may have been sent.
  if (early.group === late.group && early.qos < 2) return false;
  const routedAt = Math.max(broker.routingOf(early.message).from, broker.routingOf(late.message).from);
  const wasQueued = mayBeQueued(broker, session, late);
  return session.connections.some(({ end, leftAt }, index) => {
    if (leftAt > early.at || broker.trace.settledAfter(leftAt) < routedAt) return false;
    // Only a reset hides the first deliveries from the client.
    const wasSent = end === "reset" && early.dup && late.qos === 1;
    if (!wasSent && !wasQueued) return false;
    const to = session.connections.slice(index + 1).find(({ acceptedAt }) => acceptedAt <= early.at)?.acceptedAt;
    return to !== undefined && hasOtherConnected(broker, session, late.group, { from: leftAt, to });
  });
}

/** A worker's queue holds bound jobs, and any job while a QoS 2 message waits for its commit. */
function mayBeQueued(broker: ReferenceBroker, session: Session, job: Identified): boolean {
  if (broker.hasAffinity) return true;
  const wait = { from: broker.routingOf(job.message).from, to: job.at };
  return (
    broker.trace.setup.durable &&
    broker.copies.some((copy) => copy.session === session && copy.qosMax === 2 && overlaps(copy.routing, wait))
  );
}

/** Returns true if another member of the group may have been connected at some time of the period. */
function hasOtherConnected(broker: ReferenceBroker, session: Session, group: string | null, period: Period): boolean {
  return broker
    .membersOf(group)
    .some(
      ({ session: other, possible }) =>
        other !== session &&
        overlaps(possible, period) &&
        other.connections.some(({ openedAt, leftAt }) =>
          overlaps({ from: openedAt, to: broker.trace.settledAfter(leftAt) }, period),
        ),
    );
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
