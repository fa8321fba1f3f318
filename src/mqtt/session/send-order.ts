// A client gets the oldest message that it may be sent, from whichever queue. See docs/internals/delivery.md.
import type { Journal, Publication } from "../../storage/store/mod.ts";
import type { GroupBacklog } from "./groups/group-backlog.ts";
import type { Mailbox } from "./mailbox.ts";
import type { Subscription } from "../router/mod.ts";

/** A message from another shard keeps its number, in a range below all numbers of this shard. */
const movedRange = { start: -(2 ** 51), size: 2 ** 39 } as const;

/** Returns the arrival number of a message that had the number `arrival` on another shard. */
export function movedArrival(arrival: number): number {
  return movedRange.start + (Math.max(0, arrival) % movedRange.size);
}

const noBacklogs: readonly GroupBacklog[] = [];

/** Numbers the messages that have to wait on one shard, and compares a session's messages with its groups' jobs. */
export class SendOrder {
  /** The backlogs that may have a connected member, by `GroupName.key`. */
  readonly backlogs: Map<string, GroupBacklog> = new Map();
  /** The arrival number of the job that a backlog is offering to its members. A new message is younger than all. */
  offered: number = Infinity;
  /** The number of jobs that have entered a backlog. */
  jobs = 0;
  readonly #journal: Journal;
  /** The sessions that wait for a job to leave its backlog. */
  readonly #blocked = new Set<Mailbox>();
  #last = 0;

  constructor(journal: Journal) {
    this.#journal = journal;
  }

  /** The highest arrival number so far. */
  get last(): number {
    return this.#journal.log?.lastBody ?? this.#last;
  }

  /** Returns a message's arrival number. The store numbers its bodies in this order, so no other number is stored. */
  numberOf(publication: Publication): number {
    return this.#journal.log?.numberOf(publication) ?? ++this.#last;
  }

  /** Returns the arrival number of the message that is being queued. A job keeps its number from the backlog. */
  arrivalOf(publication: Publication, { group }: Subscription): number {
    return group !== null && this.offered < Infinity ? this.offered : this.numberOf(publication);
  }

  /** Returns the backlogs of a session's groups. This runs for each acknowledgement, so it visits the shorter list. */
  backlogsOf({ subscriptions }: Mailbox): readonly GroupBacklog[] {
    if (this.backlogs.size === 0 || !subscriptions.hasShared) return noBacklogs;
    const found: GroupBacklog[] = [];
    if (this.backlogs.size <= subscriptions.sharedCount) {
      for (const backlog of this.backlogs.values()) if (subscriptions.get(backlog.name) !== null) found.push(backlog);
      return found;
    }
    for (const { group } of subscriptions.shared) {
      const backlog = this.backlogs.get(group?.key ?? "");
      if (backlog !== undefined) found.push(backlog);
    }
    return found;
  }

  /** Returns true if a job for the session is older than `arrival`. The session is then pumped when jobs have moved. */
  hasJobBefore(mailbox: Mailbox, arrival: number): boolean {
    if (this.backlogs.size === 0) return false;
    for (const backlog of this.backlogsOf(mailbox)) {
      if (!backlog.hasJobBefore(mailbox, arrival)) continue;
      this.#blocked.add(mailbox);
      return true;
    }
    return false;
  }

  /** Call after backlogs have changed. */
  unblock(): void {
    for (const { writer } of this.#blocked) writer?.pumpLater();
    this.#blocked.clear();
  }
}

/** The arrival number of each publisher's last message in a queue. Only a queue that QoS 0 messages meet has these. */
export class LastArrivals {
  /** The publishers of the messages up to this number are unknown; -1 if all are known. */
  unknownTo = -1;
  /** The messages up to this number were in the store. Their publishers are unknown until {@link isRead}. */
  storedTo = -1;
  isRead = false;
  readonly byPublisher: Map<string, number> = new Map();
  #prunedAtSize = 64;

  /** Returns -1 if the queue has had no message of the publisher. */
  of(publisherId: string): number {
    return Math.max(this.unknownTo, this.isRead ? -1 : this.storedTo, this.byPublisher.get(publisherId) ?? -1);
  }

  note({ publisherId }: Publication, arrival: number, oldest: number, queued: number): void {
    const all = this.byPublisher;
    if (all.set(publisherId, Math.max(0, arrival, all.get(publisherId) ?? 0)).size < this.#prunedAtSize) return;
    for (const [id, last] of all) if (last < oldest) all.delete(id);
    // Policies also remove messages behind the oldest message.
    if (all.size > 2 * queued) {
      for (const last of all.values()) this.unknownTo = Math.max(this.unknownTo, last);
      all.clear();
    }
    this.#prunedAtSize = 64 + 2 * all.size;
  }
}
