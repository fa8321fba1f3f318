// Shared groups: one member gets each message, and the unsent messages belong to the group.
import { isConfirmed, mayRepeat } from "./check-loss.ts";
import { type DropLedger, mayDrop, mayWait } from "./drop-ledger.ts";
import {
  crashUndoesAssignment,
  isHeldAtTakeover,
  isRevived,
  missesUnsubscribe,
  waitsAtSmallMember,
} from "./exceptions.ts";
import { groups } from "./history.ts";
import { matches, type ReferenceBroker } from "./reference-broker.ts";
import type { Member, Session } from "./reference-sessions.ts";
import {
  type Connection,
  type Delivery,
  type Drop,
  type Identified,
  isResponsive,
  type Message,
  nameOf,
  overlaps,
  stops,
  storeFaults,
  type Violation,
} from "./trace.ts";

/** The time that a group has for noticing a member that takes no messages. */
const patienceMilliseconds = 3500;

export function* checkGroups(broker: ReferenceBroker, ledger: DropLedger): Generator<Violation> {
  for (const group of groups) {
    const members = broker.membersOf(group);
    for (const message of broker.trace.messages) {
      if (message.size === "empty" || !matches(group, message.topic)) continue;
      const job = new Job(broker, group, members, message);
      const rule = job.checkDeliveries() ?? job.checkLoss(ledger);
      if (rule !== null) yield { rule: `group-${rule}`, detail: `${nameOf(message)} for ${group}` };
    }
  }
}

/** One message of one group. The checks return the broken rule, or null. */
class Job {
  readonly #broker: ReferenceBroker;
  readonly #message: Message;
  /** The members at the time of the message or later. */
  readonly #members: readonly Member[];
  readonly #deliveries: readonly Delivery[];
  /** True if the message's shard may not have heard of a member's UNSUBSCRIBE yet. */
  readonly #mayMissUnsubscribe: boolean;

  constructor(broker: ReferenceBroker, group: string, members: readonly Member[], message: Message) {
    this.#broker = broker;
    this.#message = message;
    this.#members = members.filter(({ possible }) => possible.to > message.sentAt);
    this.#mayMissUnsubscribe = missesUnsubscribe(broker.trace, members, message);
    this.#deliveries = broker.trace.deliveries
      .filter((each) => each.message === message && each.group === group)
      // The last packets of a closed connection can arrive after their redelivery on another connection.
      .toSorted((one, other) => Math.min(one.at, one.connection.leftAt) - Math.min(other.at, other.connection.leftAt));
  }

  checkDeliveries(): string | null {
    const { trace } = this.#broker;
    const routing = this.#broker.routingOf(this.#message);
    const hasMember = this.#mayMissUnsubscribe || this.#members.some(({ possible }) => overlaps(possible, routing));
    const isRouted = routing.accepted !== "no" && hasMember;
    for (const [index, delivery] of this.#deliveries.entries()) {
      if (isRevived(this.#broker, delivery.connection)) continue;
      const session = this.#sessionOf(delivery);
      if (!isRouted || delivery.retain || session === undefined) return "unexpected";
      if (this.#exceedsWindow(delivery)) return "window";
      const first = this.#deliveries[index - 1];
      // The broker cannot recognize a QoS 1 message that its publisher repeats.
      if (first === undefined || (this.#message.qos === 1 && delivery.at > (this.#message.firstResentAt ?? Infinity)))
        continue;
      if (this.#sessionOf(first) === session && mayRepeat(trace, first, delivery)) continue;
      if (crashUndoesAssignment(trace, first)) continue;
      // If both connections have been closed, only the arrival shows which delivery came first.
      const isReturned = (one: Delivery, other: Delivery): boolean =>
        one.qos === 1 && !isConfirmed(trace, one) && one.connection.leftAt <= other.at;
      if (!isReturned(first, delivery) && !(delivery.at < first.at && isReturned(delivery, first))) return "duplicate";
    }
    return null;
  }

  checkLoss(ledger: DropLedger): string | null {
    const { trace } = this.#broker;
    const message = this.#message;
    const { from, to, accepted } = this.#broker.routingOf(message);
    if (accepted !== "yes" || !this.#members.some(({ certain }) => certain.from < from && certain.to >= to))
      return null;
    if (this.#isKeptFromIdleMember()) return "backlog";
    if (this.#deliveries.some(({ acknowledgedAt, qos }) => acknowledgedAt < Infinity || qos === 2)) return null;
    // A message in flight counts as delivered if its group ends.
    const leftAt = Math.max(
      ...this.#members.filter(({ certain }) => certain.from < from).map(({ certain }) => certain.to),
    );
    const lasts = this.#members.some(({ certain }) => certain.from < leftAt && certain.to === Infinity);
    if (this.#deliveries.length > 0 && !lasts) return null;
    if (this.#mayVanish() || ledger.explain(message, (drop) => this.#mayDrop(drop))) return null;
    const reason = trace.drops.findLast((drop) => drop.message === message)?.reason;
    return reason === undefined ? "lost" : `dropped-${reason}`;
  }

  #sessionOf({ connection }: Delivery): Session | undefined {
    return this.#members.find(({ session }) => session.connections.includes(connection))?.session;
  }

  /** Returns the members that could have taken the message during a whole period. */
  #available(from: number, to: number): Member[] {
    return this.#members.filter(({ certain, session }) => {
      const connection = session.connections.find((each) => isResponsive(each, from, to));
      const fits = this.#message.size !== "large" || connection?.options.smallPackets !== true;
      return connection !== undefined && fits && certain.from <= from && certain.to >= to;
    });
  }

  #exceedsWindow({ connection, at, qos, dup }: Delivery): boolean {
    const { deliveries, setup } = this.#broker.trace;
    if (this.#broker.hasAffinity || qos === 0 || dup) return false;
    const open = deliveries.filter(
      (each) => each.connection === connection && each.group !== null && each.at <= at && each.acknowledgedAt > at,
    );
    return open.length > (setup.settings.max_inflight_shared ?? 128);
  }

  /** Returns true if the message stayed unsent although a member had nothing to do. */
  #isKeptFromIdleMember(): boolean {
    const { trace } = this.#broker;
    const [first] = this.#deliveries;
    // A QoS 0 message does not wait in the backlog, but at its member.
    if (first === undefined || first.qos === 0 || (first.dup && first.qos === 2)) return false;
    if (first.dup && this.#hasLeftDuringReset(first)) return false;
    if (isHeldAtTakeover(this.#broker, this.#sessionOf(first), first as Identified)) return false;
    const routedAt = this.#broker.routingOf(this.#message).to;
    return trace.settled.some((to) => {
      const from = to - patienceMilliseconds;
      if (from < routedAt || to > first.at || trace.had(storeFaults, from, to)) return false;
      const connections = this.#members.flatMap(({ session }) => session.connections);
      const isSlow = (each: Connection): boolean =>
        each.openedAt < to && each.leftAt > from && !isResponsive(each, from, to);
      if (this.#broker.hasAffinity && connections.some(isSlow)) return false;
      if (waitsAtSmallMember(this.#broker, this.#members, this.#message, isSlow)) return false;
      // A QoS 0 member gets only new messages while the group may have a QoS 1 or 2 member, or its reservation.
      const mayBeMixed = this.#members.some(
        ({ qos, possible, session }) => qos > 0 && possible.from < to && session.end.to > from,
      );
      return this.#available(from, to).some(({ qos }) => qos > 0 || !mayBeMixed);
    });
  }

  /** A member that unsubscribes keeps the jobs that it has been sent. A reset may have hidden that from its client. */
  #hasLeftDuringReset(repeated: Delivery): boolean {
    const session = this.#sessionOf(repeated);
    const own = this.#members.filter((member) => member.session === session && member.possible.from < repeated.at);
    const leftAt = Math.max(...own.map(({ certain }) => certain.to));
    if (leftAt < this.#message.sentAt || leftAt > repeated.at) return false;
    return (session?.connections ?? []).some(
      (each) => each.end === "reset" && each.openedAt < leftAt && each.leftAt > leftAt && each.leftAt < repeated.at,
    );
  }

  /** Returns true if the message may have been lost with a connection or a process, which nobody counts. */
  #mayVanish(): boolean {
    const { trace } = this.#broker;
    const { sentAt, qos } = this.#message;
    const since = trace.settledBefore(sentAt);
    const { to } = this.#broker.routingOf(this.#message);
    // The backlog survives a restart if a member's session does.
    const hasStoredMember = this.#members.some(
      ({ certain, session, qos: granted }) =>
        granted > 0 &&
        certain.from < since &&
        certain.to === Infinity &&
        session.connections.every(({ options }) => options.expirySeconds > 0),
    );
    const isStored =
      hasStoredMember &&
      qos > 0 &&
      !this.#broker.hasAffinity &&
      this.#deliveries.length === 0 &&
      !trace.had(stops, sentAt, to);
    return this.#members.some(({ session, qos: granted, possible }) => {
      const { end, connections } = session;
      if (!isStored && end.from < Infinity && trace.had(stops, sentAt, end.to)) return true;
      const level = Math.min(qos, granted);
      if (level === 2) return end.from < Infinity && connections.some((each) => each.end === "reset");
      if (level === 1 || (qos === 0 && possible.from > to)) return false;
      const until =
        qos === 0 && trace.setup.settings.queue_qos0_messages !== true && !mayWait(this.#broker, this.#message)
          ? to
          : Infinity;
      const hasLeft = connections.some(({ leftAt }) => leftAt > since && leftAt < until);
      return hasLeft || this.#available(since, until).length === 0;
    });
  }

  /** Returns true if the job waited when its only member unsubscribed, and that member's session still lives. */
  #isReserved(at: number): boolean {
    const [member, ...others] = this.#members.filter(({ possible }) => possible.from < at);
    if (member === undefined || others.length > 0 || this.#deliveries.length > 0) return false;
    return member.qos > 0 && member.session.end.from > at && this.#message.qos > 0;
  }

  #mayDrop(drop: Drop): boolean {
    const { trace } = this.#broker;
    const message = this.#message;
    const [from, to] = [trace.settledBefore(drop.at), trace.settledAfter(drop.at)];
    const allows = ({ session }: Member): boolean => mayDrop(this.#broker, session, message, drop);
    switch (drop.reason) {
      case "session_ended":
        return (
          !this.#isReserved(to) &&
          !this.#members.some(({ certain, qos }) => certain.from < from && certain.to >= to && qos > 0)
        );
      case "slow_consumer":
        return this.#members.some((member) => allows(member) && Math.min(member.qos, message.qos) === 0);
      case "too_large":
      case "queue_full":
        return (
          this.#members.some(allows) &&
          this.#available(from, to).every((member) =>
            mayDrop(this.#broker, member.session, message, { ...drop, reason: "queue_full" }),
          )
        );
      case "store_refused":
        return this.#members.some(
          (member) => allows(member) && (message.isWill || Math.min(member.qos, message.qos) === 0),
        );
      default:
        return drop.reason === "expired" && this.#members.some(allows);
    }
  }
}
