// A worker gets the jobs of all its groups in one order. See docs/internals/delivery.md.
import type { Journal, Publication } from "../../../storage/store/mod.ts";
import type { GroupBacklog } from "../groups/group-backlog.ts";
import type { Mailbox } from "./mailbox.ts";

/** A message from another shard keeps its number, in a range below all numbers of this shard. */
const movedRange = { start: -(2 ** 51), size: 2 ** 39 } as const;

/** Returns the arrival number of a message that had the number `arrival` on another shard. */
export function movedArrival(arrival: number): number {
  return movedRange.start + (Math.max(0, arrival) % movedRange.size);
}

const noBacklogs: readonly GroupBacklog[] = [];

/** Numbers the jobs that have to wait on one shard, and compares the backlogs of a session's groups. */
export class SendOrder {
  /** The backlogs that may have a connected member, by `GroupName.key`. */
  readonly backlogs: Map<string, GroupBacklog> = new Map();
  /** The arrival number of the job that a backlog is offering to its members. A new message is younger than all. */
  offered: number = Infinity;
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
