import { assert, hashOf, type Linked, LinkedTable } from "../../../foundation/base/mod.ts";

/** A mesh record that waits for an inbox entry of the same sender. */
export interface WaitingRecord {
  /** The sequence number of that entry. */
  readonly after: number;
  /** Null unless the record is a message. */
  readonly publisherId: string | null;
  readonly bytes: number;
  readonly run: () => void;
}

/** A copy of a {@link WaitingRecord}, in the list of its entry and in the table of publishers. */
class ListedRecord implements WaitingRecord, Linked<ListedRecord> {
  readonly after: number;
  readonly publisherId: string | null;
  readonly bytes: number;
  readonly run: () => void;
  readonly hash: number;
  /** The value of `ReorderBuffer.position` when the record arrived. */
  readonly position: number;
  next: ListedRecord | null = null;
  /** The next record that waits for the same entry. */
  later: ListedRecord | null = null;
  /** In the first record of a list: its last record. */
  last: ListedRecord = this;

  constructor({ after, publisherId, bytes, run }: WaitingRecord, position: number) {
    this.position = position;
    this.after = after;
    this.publisherId = publisherId;
    this.bytes = bytes;
    this.run = run;
    this.hash = hashOf(publisherId ?? "");
  }

  append(record: ListedRecord): void {
    this.last.later = record;
    this.last = record;
  }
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
  /** True if the owner has logged since the last entry that messages pass an entry. */
  isLogged = false;
  /** The last entry delivered. Infinity from {@link giveUp} until the next entry. */
  #delivered = 0;
  /** The last entry that has really arrived. */
  #arrived = 0;
  /** From the index `#head` on: the first record that waits for each entry, by ascending entry. */
  readonly #lists: (ListedRecord | null)[] = [];
  #head = 0;
  /** The last waiting message of each publisher. */
  readonly #lastOf = new LinkedTable<ListedRecord>(({ publisherId }) => publisherId ?? "");

  /** The copies for stored sessions, which keep waiting after a failing store has released their messages. */
  stored: ReorderBuffer | null = null;

  get isEmpty(): boolean {
    return this.#head === this.#lists.length;
  }

  /** Returns true if a record that follows this entry must be passed to {@link add}. */
  mustWait(after: number, publisherId: string | null): boolean {
    if (this.#lastOf.size > 0 && publisherId !== null) {
      const earlier = this.#lastOf.get(publisherId, hashOf(publisherId))?.after ?? 0;
      assert(after >= earlier, "nothing overtakes an earlier message of the same publisher");
    }
    return after > this.#delivered;
  }

  /** Returns true if the entry has not arrived, even if no record waits for it any more. */
  lacks(entry: number): boolean {
    return entry > this.#arrived;
  }

  add(waiting: WaitingRecord): void {
    const record = new ListedRecord(waiting, this.position);
    const { after, publisherId } = record;
    assert(after > this.#delivered, "a record waits only for an entry that has not arrived");
    this.bytes += record.bytes;
    this.position++;
    if (publisherId !== null) {
      const earlier = this.#lastOf.get(publisherId, record.hash);
      if (earlier !== null) this.#lastOf.delete(earlier);
      this.#lastOf.add(record);
    }
    if (this.isEmpty) this.idleTicks = 0;
    const index = this.#indexOf(after);
    if (index === this.#lists.length) this.#lists.push(record);
    else if (this.#listAt(index).after === after) this.#listAt(index).append(record);
    else this.#lists.splice(index, 0, record);
  }

  #listAt(index: number): ListedRecord {
    return this.#lists[index] as ListedRecord;
  }

  /** Returns the index of the first list that waits for this entry or a later one. */
  #indexOf(after: number): number {
    let low = this.#head;
    for (let high = this.#lists.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.#listAt(middle).after < after) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Calls `run` after all messages that are waiting now. */
  afterWaiting(run: () => void): void {
    if (this.#lastOf.size === 0) run();
    else
      this.#lists.at(-1)?.append(new ListedRecord({ after: 0, publisherId: null, bytes: 0, run }, this.position - 1));
  }

  /** Releases the records that wait for the entries up to a number. The numbers of one inbox have gaps. */
  deliveredUpTo(sequence: number): void {
    this.#delivered = sequence;
    if (sequence !== Infinity) {
      this.#arrived = sequence;
      this.isLogged = false;
      this.stored?.deliveredUpTo(sequence);
    }
    if (!this.isEmpty) this.#release();
  }

  /** Releases the records that arrived before a {@link position}. Later records still wait for their entries. */
  releaseBefore(position: number): void {
    this.idleTicks = 0;
    let end = this.#head;
    for (let index = this.#head; index < this.#lists.length; index++) {
      const first = this.#listAt(index);
      let record: ListedRecord | null = first;
      for (; record !== null && record.position < position; record = record.later) this.#run(record);
      if (record === null) continue;
      record.last = first.last;
      this.#lists[end++] = record;
    }
    this.#lists.length = end;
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

  #run(record: ListedRecord): void {
    this.#lastOf.delete(record);
    this.bytes -= record.bytes;
    record.run();
  }

  #release(): void {
    this.idleTicks = 0;
    while (!this.isEmpty && this.#listAt(this.#head).after <= this.#delivered) {
      for (let record: ListedRecord | null = this.#listAt(this.#head); record !== null; record = record.later)
        this.#run(record);
      this.#lists[this.#head++] = null;
    }
    if (this.#head * 2 < this.#lists.length) return;
    this.#lists.splice(0, this.#head);
    this.#head = 0;
  }
}
