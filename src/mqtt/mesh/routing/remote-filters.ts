import type { TopicFilter } from "../../../foundation/protocol/mod.ts";
import type { Link } from "../link/link.ts";
import { Record } from "../link/record.ts";
import type { Mesh } from "../mesh.ts";

/** A withdrawal that waits for a commit. */
interface Withdrawal {
  readonly link: Link;
  readonly filter: TopicFilter;
  /** The last record that the shard has sent about the filter since then. */
  latest: Record;
  isCommitted: boolean;
}

/**
 * Applies the filters that other shards announce and withdraw. [MQTT-4.6.0-6] A filter of stored sessions stays until
 * the inbox entries so far are committed, and the store works. A topic's next message would otherwise take the mesh,
 * and pass an entry that a failing store holds up.
 */
export class RemoteFilters {
  readonly #mesh: Mesh;
  /** By shard and filter. */
  readonly #withdrawals = new Map<string, Withdrawal>();

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  /** True if {@link onTick} has nothing to do. */
  get isIdle(): boolean {
    return this.#withdrawals.size === 0;
  }

  /** Handles an `announce`, `persistent` or `withdraw` record. */
  receive(record: Record, link: Link, filter: TopicFilter): void {
    const { interest, journal } = this.#mesh;
    const waiting = this.isIdle ? undefined : this.#withdrawals.get(keyOf(link, filter));
    // A second withdrawal may follow further entries, and starts its own wait.
    if (waiting?.link === link && record !== Record.withdraw) waiting.latest = record;
    else if (record === Record.announce) interest.announced(link.shard, filter);
    else if (record === Record.persistent) interest.announcedPersistent(link.shard, filter);
    else if (waiting === undefined && !this.#mustWait(link, filter)) interest.withdrawn(link.shard, filter);
    else {
      const withdrawal = { link, filter, latest: record, isCommitted: false };
      this.#withdrawals.set(keyOf(link, filter), withdrawal);
      void journal.settled().then(() => {
        withdrawal.isCommitted = true;
        this.#apply(withdrawal);
      });
    }
  }

  /** Applies the withdrawals that have waited for the store to recover. */
  onTick(): void {
    if (this.#mesh.journal.canCommit) for (const withdrawal of this.#withdrawals.values()) this.#apply(withdrawal);
  }

  #mustWait(link: Link, filter: TopicFilter): boolean {
    const { interest, journal, receipts } = this.#mesh;
    const mayHaveEntries = !journal.canCommit || (!journal.isIdle && receipts.unconfirmed(link, null) > 0);
    return mayHaveEntries && interest.isPersistent(link.shard, filter);
  }

  #apply(withdrawal: Withdrawal): void {
    const { interest, journal, links } = this.#mesh;
    const { link, filter, latest, isCommitted } = withdrawal;
    const key = keyOf(link, filter);
    if (!isCommitted || !journal.canCommit || this.#withdrawals.get(key) !== withdrawal) return;
    this.#withdrawals.delete(key);
    // The filters of a shard that has ended stay until its successor is ready.
    if (links.get(link.shard) !== link) return;
    interest.withdrawn(link.shard, filter);
    if (latest !== Record.withdraw) interest.announced(link.shard, filter);
    if (latest === Record.persistent) interest.announcedPersistent(link.shard, filter);
  }
}

function keyOf({ shard }: Link, filter: TopicFilter): string {
  return `${shard} ${filter}`;
}
