// Returns the messages in a member's session to their groups. A session holds its messages in flight, the messages that
// a strategy with affinity has bound to it, and the queues that earlier releases stored.
import { filterText, parseFilter } from "../../../foundation/protocol/mod.ts";
import { GroupName, hasAffinity, Readiness, type SharedGroup, type Subscription } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { dropQueued } from "../delivery/drop-message.ts";
import type { DurableQueue } from "../stored/durable-queue.ts";
import type { SessionContext } from "../session-context.ts";
import type { Session } from "../session.ts";
import { subscribeSession, unsubscribeSession } from "../subscribe-session.ts";
import type { Backlogs } from "./backlogs.ts";
import { counterpartOf, isKept, isReservation, withdrawalOf } from "./reservation.ts";
import type { Mailbox } from "../queue/mailbox.ts";

/** The messages to return. A QoS 2 message that may have been sent always stays [MQTT-4.8.2-4] [MQTT-4.8.2-5]. */
interface Selection {
  readonly which: "all" | "unsent";
  /** True if the connected client must not be sent any of these messages meanwhile. */
  readonly isWithdrawal?: true;
  readonly isWanted: (group: GroupName) => boolean;
  /** Returns false to stop reading the stored messages. */
  readonly shouldContinue: () => boolean;
}

/** Has one method for each way in which a member stops taking messages. */
export class MemberReturns {
  readonly #context: SessionContext;
  readonly #backlogs: Backlogs;

  constructor(context: SessionContext, backlogs: Backlogs) {
    this.#context = context;
    this.#backlogs = backlogs;
  }

  /** An offline member keeps its messages until another member is connected, so that it can resume their delivery. */
  offline(session: Session): void {
    const { subscriptions, outbox } = session;
    if (!subscriptions.hasShared && (outbox?.shared ?? 0) === 0) return;
    const isWanted = (group: GroupName): boolean => subscriptions.get(group)?.group?.hasOnline ?? this.#exists(group);
    const shouldContinue = (): boolean => this.#isCurrent(session) && !session.online;
    const groups = groupsOf(session).filter(isWanted);
    this.#return(session, groups, { which: "all", isWanted, shouldContinue });
  }

  /** A takeover returns the messages of groups that the client has left, because a handoff would lose their group. */
  takenOver(session: Session): void {
    if ((session.outbox?.shared ?? 0) === 0) return;
    const isWanted = (group: GroupName): boolean => session.subscriptions.get(group) === null && this.#exists(group);
    this.#returnLoaded(session, { ...everything, isWanted });
  }

  /** Removes any subscription. [MQTT-3.10.4-3] A connected client completes the messages that it has been sent. */
  unsubscribe(session: Session, subscription: Subscription): void {
    const { group } = subscription;
    if (group !== null && !isReservation(group.filter) && this.#leavesJobs(session, group, subscription))
      reserve(session, counterpartOf(group), subscription);
    unsubscribeSession(session, subscription);
    if (group !== null) this.#left(session, group, { which: session.online ? "unsent" : "all" });
  }

  /**
   * Removes any subscription whose right is withdrawn, before the new connection is sent a message. The session always
   * reserves the group's jobs: even if none waits now, its jobs in flight are about to become a backlog.
   */
  withdraw(session: Session, subscription: Subscription): void {
    const { group } = subscription;
    if (group === null) return unsubscribeSession(session, subscription);
    reserve(session, withdrawalOf(group), subscription);
    reserve(session, counterpartOf(group), subscription);
    unsubscribeSession(session, subscription);
    this.#left(session, group, withdrawn);
  }

  /** Continues the returns of {@link withdraw} that a crash or a handoff may have interrupted. */
  resumeWithdrawals(session: Session): void {
    const reserved = groupsOf(session).filter(({ filter }) => isReservation(filter));
    for (const group of reserved.map(counterpartOf))
      if (session.subscriptions.get(withdrawalOf(group)) !== null) this.#left(session, group, withdrawn);
  }

  #left(session: Session, group: GroupName, how: Pick<Selection, "which" | "isWithdrawal">): void {
    if (!this.#exists(group)) return;
    this.#return(session, [group], {
      ...how,
      isWanted: ({ key }) => key === group.key,
      shouldContinue: () => this.#isCurrent(session) && session.subscriptions.get(group) === null,
    });
  }

  /**
   * Takes a message that a member's queue is about to drop. Returns false if no other member could get the message.
   * @param cause `unable` if the member's new connection cannot receive the message
   */
  undeliverable(session: Mailbox, group: SharedGroup, publication: Publication, cause: "overflow" | "unable"): boolean {
    const hasOther =
      cause === "unable"
        ? group.size + (group.crossShard?.remoteCount ?? 0) > 1
        : group.crossShard?.hasOnlineOnOtherShards === true ||
          (group.size > 1 && group.find(publication, Readiness.busy, session.clientId) !== null);
    if (!hasOther) return false;
    session.durable?.log.requireWrite();
    // An overflow can go on indefinitely, so it is subject to the backlog's limits.
    this.#backlogs.obtain(group).add(publication, cause === "unable" ? "returned" : "waiting");
    return true;
  }

  /** Returns the number of stored messages that have to be read before the session is deleted from the store. */
  unread({ durable, subscriptions }: Session): number {
    return durable !== null && (subscriptions.hasShared || durable.redeliveries > 0) ? durable.messages : 0;
  }

  /** Call after the session has left its groups. If it has {@link unread} messages, this deletes it from the store. */
  ended(session: Session): void {
    const { durable, clientId } = session;
    this.#returnLoaded(session, everything);
    if (durable === null || this.unread(session) === 0) return;
    const groups = groupsOf(session);
    // A group that ends now must not pass its messages on to a new group of the same name.
    const ended = new Set(groups.filter((group) => !this.#exists(group)).map(({ key }) => key));
    const isWanted = ({ key }: GroupName): boolean => !ended.has(key);
    const finish = (): void => {
      if (this.#context.sessions.isStopping) return;
      durable.log.ended(durable.session);
      dropQueued(this.#context, clientId, durable.messages);
      this.#context.journal.commit();
    };
    void this.#returnStored(session, durable, groups.filter(isWanted), { ...everything, isWanted }).then(finish);
  }

  /** Returns true if the group has no other member for the jobs that wait, or that are bound to this member. */
  #leavesJobs(session: Session, group: SharedGroup, { qos }: Subscription): boolean {
    const bound = hasAffinity(this.#context.settings.sharedStrategy) ? session.queued : 0;
    const hasJobs = bound + (this.#backlogs.get(group)?.size ?? 0) + (group.crossShard?.backlogs.length ?? 0) > 0;
    // The members on other shards may be leaving too.
    const isLast = (qos === 0 ? group.size : group.size - group.qos0Count) === 1;
    return hasJobs && isLast;
  }

  /** Ends the reservations on this shard for a group whose jobs are gone. */
  release({ filter, shareName }: GroupName): void {
    for (const member of this.#context.router.sharedGroup(filter, shareName)?.members ?? [])
      if (this.#isCurrent(member.subscriber)) this.unsubscribe(member.subscriber as Session, member);
  }

  /** Returns false once a session has ended or left this shard. */
  #isCurrent(session: Subscription["subscriber"]): boolean {
    return this.#context.sessions.get(session.clientId) === session;
  }

  #exists(group: GroupName): boolean {
    return isKept(this.#context.router, group) || !this.#context.allShardsReady();
  }

  #return(session: Session, groups: readonly GroupName[], selection: Selection): void {
    const { durable } = session;
    this.#returnLoaded(session, selection);
    if (durable === null || durable.messages === 0 || groups.length === 0) return;
    void this.#returnStored(session, durable, groups, selection);
  }

  #returnLoaded(session: Session, { isWanted, which }: Selection): void {
    if (session.outbox === null) return;
    for (const { publication, subscription } of session.queue.takeShared(isWanted, which)) {
      this.#context.sessions.groups.delivery.takeBack(subscription.group as GroupName, publication, session.clientId);
    }
  }

  /** @param groups the groups whose newer messages wait meanwhile */
  async #returnStored(
    session: Session,
    durable: DurableQueue,
    groups: readonly GroupName[],
    selection: Selection,
  ): Promise<void> {
    // A reservation has no backlog of its own. The end of such a backlog would unsubscribe the group's members.
    const waiting = groups.map((group) => (isReservation(group.filter) ? counterpartOf(group) : group));
    for (const group of waiting) this.#backlogs.obtain(group).returning++;
    const withdrawals = selection.isWithdrawal === true ? 1 : 0;
    durable.redeliveries++;
    durable.withdrawals += withdrawals;
    try {
      await this.#scan(session.clientId, durable, selection);
    } catch (error) {
      if (!this.#context.sessions.isStopping) this.#context.onUnreadable(session, error);
    }
    durable.redeliveries--;
    durable.withdrawals -= withdrawals;
    session.accountQueuedBytes();
    session.writer?.pumpLater();
    for (const group of waiting) this.#backlogs.obtain(group).returning--;
  }

  async #scan(clientId: string, durable: DurableQueue, { which, isWanted, shouldContinue }: Selection): Promise<void> {
    const continues = (): boolean => !this.#context.sessions.isStopping && shouldContinue() && durable.messages > 0;
    const { lastSequence } = durable;
    let after = durable.loadedTo;
    let unsure = durable.unsureCount;
    while (after < lastSequence && continues()) {
      const version = versionOf(durable);
      const messages = await durable.readMessages(Math.max(after, durable.loadedTo));
      // The page is stale. Deleting a message twice would free a body that another queue still uses.
      if (versionOf(durable) !== version) continue;
      if (messages.length === 0 || !continues()) return;
      for (const message of messages) {
        const { publication, qos, sequence, shared } = message;
        after = sequence;
        const mayBeSent = sequence <= durable.sentTo || (unsure-- > 0 && sequence <= durable.unsureTo);
        const target = shared === "" ? null : parseFilter(shared);
        if (publication === null || target === null || (mayBeSent && (qos === 2 || which === "unsent"))) continue;
        const group = new GroupName(target.shareName ?? "", target.filter);
        if (!isWanted(group)) continue;
        durable.handedOver(message);
        this.#context.sessions.groups.delivery.takeBack(group, publication, clientId);
      }
    }
  }
}

const withdrawn = { which: "all", isWithdrawal: true } as const;
const everything: Selection = { which: "all", isWanted: () => true, shouldContinue: () => true };

/** Adds a placeholder for a member's subscription, which lasts as long as the session. */
function reserve(session: Session, target: GroupName, { qos }: Subscription): void {
  if (Buffer.byteLength(filterText(target)) > 0xffff) return;
  const options = { qos, noLocal: false, retainAsPublished: false, retainHandling: 2 } as const;
  subscribeSession(session, { target, options, identifier: 0 });
}

/** Returns a value that changes with the store-only part of a queue, except when a message is appended. */
function versionOf({ revision, loadedTo, lastSequence, messages }: DurableQueue): string {
  return `${revision} ${loadedTo} ${lastSequence - messages}`;
}

function groupsOf({ subscriptions }: Session): GroupName[] {
  return Array.from(subscriptions.shared, ({ group }) => group as GroupName);
}
