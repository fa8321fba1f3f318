// Moves the queued messages of a shared group member that hangs to the members that work.
import { Readiness, type SharedGroup } from "../router/mod.ts";
import type { Journal } from "../store/mod.ts";
import type { Dispatcher } from "./dispatcher.ts";
import type { ExtractedMessage } from "./outbox.ts";
import type { Session } from "./session.ts";
import { handOverStored } from "./stored-handover.ts";

/** A connected member counts as stalled if messages wait for it, and it has taken none for this long. */
const stallMilliseconds = 1000;

/**
 * The readiness of other shards' members is unknown, so they are tried again and again. The interval is the time for
 * which the member has been stalled, up to this maximum, so that two stalled members rarely swap their queues.
 */
const offerMillisecondsMax = 30_000;

/** Dependencies of {@link StalledMembers}. */
export interface StalledMembersDependencies {
  readonly journal: Journal;
  readonly dispatcher: Dispatcher;
  readonly onUnreadable: (session: Session, error: unknown) => void;
}

/** Watches the connected members that have a queue. Not used with a strategy that has affinity. */
export class StalledMembers {
  readonly #dependencies: StalledMembersDependencies;
  /** For each member, its last seen `Session.progress`, and since when in monotonic milliseconds. */
  readonly #watched = new Map<Session, { progress: number; since: number }>();
  /** When a stalled member's messages were first offered to other shards, and when the next offer is due. */
  readonly #offers = new WeakMap<Session, { readonly firstAt: number; readonly nextAt: number }>();
  #isStopped = false;

  constructor(dependencies: StalledMembersDependencies) {
    this.#dependencies = dependencies;
  }

  /** Called when a message of a shared subscription is queued for a connected member. */
  watch(session: Session, now: number): void {
    if (!this.#watched.has(session)) this.#watched.set(session, { progress: session.progress, since: now });
  }

  /** Prepares for shutdown, after which the store is closed. */
  stop(): void {
    this.#isStopped = true;
  }

  onTick(now: number): void {
    for (const [session, seen] of this.#watched) {
      if (!session.online || session.queued === 0) this.#watched.delete(session);
      else if (seen.progress !== session.progress) Object.assign(seen, { progress: session.progress, since: now });
      else if (now >= seen.since + stallMilliseconds) this.#relieve(session, now);
    }
  }

  #relieve(session: Session, now: number): void {
    if (session.stalledAt !== session.progress) this.#offers.delete(session);
    session.stalledAt = session.progress;
    const { firstAt, nextAt } = this.#offers.get(session) ?? { firstAt: now, nextAt: now };
    const interval = Math.min(now - firstAt + stallMilliseconds, offerMillisecondsMax);
    const groups = new Set<SharedGroup>();
    for (const { group } of session.subscriptions.shared) {
      const isOffered = now >= nextAt && group?.crossShard?.hasOnlineOnOtherShards === true;
      if (group !== null && (isOffered || group.members.some(isIdle))) groups.add(group);
      if (isOffered) this.#offers.set(session, { firstAt, nextAt: now + interval });
    }
    if (groups.size === 0) return;
    this.#watched.delete(session);
    const isWanted = (group: SharedGroup): boolean => groups.has(group);
    this.#dependencies.dispatcher.rebalance(session.takeShared(isWanted, "unsent"), session);
    this.#relieveStored(session, isWanted);
  }

  #relieveStored(session: Session, isWanted: (group: SharedGroup) => boolean): void {
    const { journal, dispatcher, onUnreadable } = this.#dependencies;
    const { durable } = session;
    if (durable === null || durable.messages === 0) return;
    const absence = durable.leave();
    const { loadedTo } = durable;
    // Messages that no other member takes return to the end of this queue.
    let left = durable.messages;
    const redispatch = (messages: readonly ExtractedMessage[]): void => {
      left--;
      dispatcher.rebalance(messages, session);
    };
    // Stop when the member loads stored messages again, which would deliver them twice.
    const shouldContinue = (): boolean =>
      left > 0 && !this.#isStopped && durable.absences === absence && durable.loadedTo === loadedTo;
    handOverStored(session, durable, { journal, dispatcher: { redispatch }, shouldContinue, isWanted })
      .finally(() => {
        session.accountQueuedBytes();
        session.writer?.pumpLater();
      })
      .catch((error: unknown) => {
        if (!this.#isStopped) onUnreadable(session, error);
      });
  }
}

function isIdle({ subscriber }: SharedGroup["members"][number]): boolean {
  return subscriber.online && (subscriber.readiness ?? Readiness.ready) === Readiness.ready;
}
