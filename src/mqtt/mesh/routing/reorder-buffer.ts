import { assert } from "../../../foundation/base/mod.ts";

/** A mesh record that waits for an inbox entry of the same sender. */
export interface WaitingRecord {
  /** The sequence number of that entry. */
  readonly after: number;
  /** Null unless the record is a message. */
  readonly publisherId: string | null;
  readonly bytes: number;
  readonly run: () => void;
}

/**
 * Merges one sender's two paths, the mesh and the inbox, into each publisher's order. The mesh is the faster path, so
 * only mesh records wait. See docs/internals/delivery.md.
 */
export class ReorderBuffer {
  /** Size of the waiting messages. */
  bytes = 0;
  /** The number of records that have had to wait so far, which orders them with the records that have not. */
  position = 0;
  /** Ticks for which records have waited without a new entry. The owner counts them. */
  idleTicks = 0;
  /** The last entry that the sender has reported as committed. */
  committed = 0;
  /** The last entry delivered. Infinity from {@link giveUp} until the next entry. */
  #delivered = 0;
  /** The last entry that has really arrived. */
  #arrived = 0;
  /** The waiting records by entry, each list in the order of arrival. */
  readonly #records = new Map<number, WaitingRecord[]>();
  /** The keys of `#records` from the index `#head` on, ascending. */
  readonly #awaited: number[] = [];
  #head = 0;
  /** The last waiting message of each publisher. */
  readonly #lastOf = new Map<string, WaitingRecord>();

  get isEmpty(): boolean {
    return this.#records.size === 0;
  }

  /** Returns true if a record that follows this entry must be passed to {@link add}. */
  mustWait(after: number, publisherId: string | null): boolean {
    if (this.#lastOf.size > 0 && publisherId !== null) {
      const earlier = this.#lastOf.get(publisherId)?.after ?? 0;
      assert(after >= earlier, "nothing overtakes an earlier message of the same publisher");
    }
    return after > this.#delivered;
  }

  add(record: WaitingRecord): void {
    const { after, publisherId } = record;
    assert(after > this.#delivered, "a record waits only for an entry that has not arrived");
    this.bytes += record.bytes;
    this.position++;
    if (publisherId !== null) this.#lastOf.set(publisherId, record);
    const records = this.#records.get(after);
    if (records !== undefined) return void records.push(record);
    if (this.isEmpty) this.idleTicks = 0;
    this.#records.set(after, [record]);
    let index = this.#awaited.length;
    while (index > this.#head && (this.#awaited[index - 1] as number) > after) index--;
    return void this.#awaited.splice(index, 0, after);
  }

  /** Calls `run` after all messages that are waiting now. */
  afterWaiting(run: () => void): void {
    if (this.#lastOf.size === 0) run();
    else this.#records.get(this.#awaited.at(-1) as number)?.push({ after: 0, publisherId: null, bytes: 0, run });
  }

  /** Releases the records that wait for the entries up to a number. The numbers of one inbox have gaps. */
  deliveredUpTo(sequence: number): void {
    this.#delivered = sequence;
    if (sequence !== Infinity) this.#arrived = sequence;
    if (!this.isEmpty) this.#release();
  }

  /** Releases all records, and lets none wait until the next entry arrives. */
  giveUp(): void {
    this.deliveredUpTo(Infinity);
  }

  /** Reverts {@link giveUp}, because the sender has committed an entry. */
  waitAgain(committed: number): void {
    this.committed = Math.max(this.committed, committed);
    this.#delivered = this.#arrived;
  }

  #release(): void {
    const awaited = this.#awaited;
    this.idleTicks = 0;
    for (; this.#head < awaited.length && (awaited[this.#head] as number) <= this.#delivered; this.#head++) {
      const after = awaited[this.#head] as number;
      for (const record of this.#records.get(after) ?? []) {
        const { publisherId } = record;
        if (publisherId !== null && this.#lastOf.get(publisherId) === record) this.#lastOf.delete(publisherId);
        this.bytes -= record.bytes;
        record.run();
      }
      this.#records.delete(after);
    }
    if (this.#head * 2 < awaited.length) return;
    awaited.splice(0, this.#head);
    this.#head = 0;
  }
}
