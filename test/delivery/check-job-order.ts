// One order across a client's subscriptions: its jobs neither overtake nor starve, and neither do its other messages.
import { overlaps, type ReferenceBroker } from "./reference-broker.ts";
import type { Session } from "./reference-sessions.ts";
import { type Delivery, type Message, nameOf, storeFaults } from "./trace.ts";

type Identified = Delivery & { readonly message: Message };

/** Compares the first deliveries of a session, of which at least one came through a group. */
export function* checkJobOrder(broker: ReferenceBroker): Generator<{ rule: string; detail: string }> {
  for (const session of broker.sessions) {
    const seen: Identified[] = [];
    for (const late of session.deliveries.filter((each): each is Identified => each.message !== null && !each.retain)) {
      if (seen.some(({ message, group }) => message === late.message && group === late.group)) continue;
      const early = seen.find((each) => mustFollow(broker, each, late) && !mayPass(broker, session, each, late));
      seen.push(late);
      if (early === undefined) continue;
      const rule = early.group === null ? "job-starved" : late.group === null ? "job-first" : "job-order";
      yield { rule, detail: `${session.client} got ${nameOf(early.message)} before ${nameOf(late.message)}` };
    }
  }
}

/** Messages that compete for the client's window are served oldest first, regardless of their publisher. */
function mustFollow(broker: ReferenceBroker, early: Identified, late: Identified): boolean {
  if ((early.group === null && late.group === null) || broker.isNewestValue(early.topic)) return false;
  if (early.qos > 0 && late.qos > 0) return broker.precedes(late.message, early.message);
  return broker.isPublishedBefore(late.message, early.message);
}

/** Each case needs evidence in the trace that the client could not have been sent the older message. */
function mayPass({ trace, sessions }: ReferenceBroker, session: Session, early: Identified, late: Identified): boolean {
  const period = { from: trace.settledBefore(late.message.sentAt), to: late.at };
  if (trace.had(storeFaults, period.from, period.to) || trace.had(["crash"], period.from, period.to)) return true;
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
  if (trace.shardsMax > 1 && returns.length > 0 && !moveTogether) return true;
  // A retained replay holds back live messages that a stored queue does not hold.
  if (session.deliveries.some(({ retain, at }) => retain && at > period.from && at < period.to)) return true;
  // A queue that is half full passes jobs instead of losing messages.
  const { max_in_mem_pending_messages: inMemory = Infinity, max_in_db_pending_messages: stored = 0 } =
    trace.setup.settings;
  const limit = inMemory + (trace.setup.durable && early.connection.options.expirySeconds > 0 ? stored : 0);
  const waited = [...session.deliveries, ...trace.drops.filter(({ client }) => client === session.client)].filter(
    (each) => each.at > period.from && (each.message?.sentAt ?? 0) < early.at && !("group" in each && each.group),
  );
  if (early.group === null && 2 * waited.length >= limit) return true;
  const jobs = session.deliveries.filter(
    ({ group, qos, at, acknowledgedAt }) => group !== null && qos > 0 && at < early.at && acknowledgedAt > period.from,
  );
  return early.group === null && jobs.length >= (trace.setup.settings.max_inflight_shared ?? 128);
}
