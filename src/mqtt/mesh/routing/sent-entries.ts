/** The unconfirmed entries in the inbox of one slot. */
interface SlotEntries {
  /** The sequence number of the last entry. */
  last: number;
  /** The sequence number of each publisher's last entry. Never empty. */
  readonly publishers: Map<string, number>;
  /** The size at which confirmed publishers are removed. */
  publishersMax: number;
}

/** Up to this many confirmed publishers stay in the table of a busy slot, which saves allocations. */
const keptPublishersMax = 16_384;

/** Numbers this shard's inbox entries, and remembers each publisher's last one until its receipt. */
export class SentEntries {
  readonly #slots = new Map<number, SlotEntries>();
  #sequence = 0;

  /** True if every entry is confirmed. */
  get isEmpty(): boolean {
    return this.#slots.size === 0;
  }

  /** The slots with unconfirmed entries. */
  slots(): Iterable<number> {
    return this.#slots.keys();
  }

  /** Returns the sequence number of a new entry. */
  add(slots: readonly number[], publisherId: string): number {
    const sequence = ++this.#sequence;
    for (let index = 0; index < slots.length; index++) {
      const slot = slots[index] as number;
      let entries = this.#slots.get(slot);
      if (entries === undefined)
        this.#slots.set(slot, (entries = { last: 0, publishers: new Map(), publishersMax: keptPublishersMax }));
      entries.last = sequence;
      entries.publishers.set(publisherId, sequence);
    }
    return sequence;
  }

  /** Makes the publisher's next mesh messages follow all entries of the slot so far. */
  followAll(slot: number, publisherId: string): void {
    const entries = this.#slots.get(slot);
    entries?.publishers.set(publisherId, entries.last);
  }

  /** Returns the number of the slot's last entry of a publisher, or with null of any; 0 if it is forgotten. */
  lastOf(slot: number, publisherId: string | null): number {
    const entries = this.#slots.get(slot);
    if (entries === undefined) return 0;
    return publisherId === null ? entries.last : (entries.publishers.get(publisherId) ?? 0);
  }

  /** Allows forgetting the slot's entries up to a sequence number. */
  confirmed(slot: number, sequence: number): void {
    const entries = this.#slots.get(slot);
    if (entries === undefined) return;
    const { last, publishers } = entries;
    if (last <= sequence) this.#slots.delete(slot);
    else if (publishers.size > entries.publishersMax) {
      for (const [publisherId, each] of publishers) if (each <= sequence) publishers.delete(publisherId);
      entries.publishersMax = Math.max(keptPublishersMax, publishers.size * 2);
    }
  }
}
