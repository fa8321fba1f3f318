import type { KeptMessage } from "../publication.ts";

/** The fields of a queue entry that are stored. */
export interface StoredFields {
  session: number;
  sequence: number;
  /** `QueuedBit` values. */
  bits: number;
  /** Subscription Identifiers, null: none. */
  identifiers: readonly number[] | null;
  /** `$share/<name>/<filter>` for a shared subscription, otherwise empty. */
  shared: string;
  /** Size counted against the session's byte limit. */
  storedBytes: number;
}

/** A queue entry that is not encoded yet. The object is reused. */
export class LiveEntry implements StoredFields {
  /** Null if the entry is cancelled or encoded. */
  message: KeptMessage | null = null;
  ticket = 0;
  session = 0;
  sequence = 0;
  bits = 0;
  identifiers: readonly number[] | null = null;
  shared = "";
  storedBytes = 0;
  /** The number of the message's body. */
  body = 0;
  /** Offset of the body event if another entry has already encoded it; otherwise -1. */
  bodyAt = -1;
  /** This entry's share of {@link LiveEntries.bytes}. */
  bytes = 0;
  /** Monotonic milliseconds at which the entry started to wait. */
  since: number = -Infinity;
}

/** Milliseconds for which the oldest entry may block the later ones before all are written. */
const stalledMilliseconds = 2;

/** Milliseconds after which an entry is written even if the subscribers keep acknowledging earlier entries. */
const waitMillisecondsMax = 20;

/** Changes of the publisher without a write, after which the traffic counts as steady; see `LiveEntries.timerAt`. */
const steadyChanges = 32;

/** Milliseconds for which the traffic does not count as steady after a write has started late. */
const unsteadyMilliseconds = 500;

/** Bytes counted for a slot, even a cancelled one: one unacknowledged entry must not let the ring grow unnoticed. */
const slotBytes = 64;

const initialSlots = 64;

/** An empty ring with more slots is replaced, which releases the memory of a burst. */
const keptSlotsMax = 16_384;

/**
 * The queue entries of messages that have been sent and whose acknowledgement may arrive before they are written, in
 * the order of their tickets. An entry that is cancelled in time is never encoded.
 *
 * A *position* only grows; its slot in the ring is `position & mask`. The entry at the head is never a cancelled one.
 */
export class LiveEntries {
  /** Number of entries that are not cancelled. */
  size = 0;
  #messageBytes = 0;
  #slots: LiveEntry[] = [];
  #mask = -1;
  #head = 0;
  #tail = 0;
  /** End of the entries whose `since` is set. */
  #timedEnd = 0;
  /** The head at the last call of {@link dueAt}, and the time at which it became the head. */
  #timedHead = -1;
  #headSince = -Infinity;
  /** Calls of {@link dueAt} since the call that found this head. */
  #headChecks = 0;
  #lastPublisherId = "";
  /** Changes of the publisher since an entry was last encoded, up to {@link steadyChanges}. */
  #publisherChanges = 0;
  /** Monotonic milliseconds before which the traffic does not count as steady. */
  #steadyFrom = -Infinity;

  /** An estimate of the bytes that encoding the entries would take. */
  get bytes(): number {
    return this.#messageBytes + (this.#tail - this.#head) * slotBytes;
  }

  /** The position of the next entry. */
  get end(): number {
    return this.#tail;
  }

  /** The entry that has waited longest; null if there is none. */
  get oldest(): LiveEntry | null {
    return this.size === 0 ? null : this.#at(this.#head);
  }

  /** Appends an entry, whose other fields the caller sets. Consecutive entries with one body count its bytes once. */
  add(message: KeptMessage, body: number, bodyBytes: number): LiveEntry {
    if (this.#tail - this.#head > this.#mask) this.#grow();
    const previous = this.size === 0 ? null : this.#at(this.#tail - 1);
    const isCounted = previous !== null && previous.body === body && previous.message !== null;
    const entry = this.#at(this.#tail++);
    entry.message = message;
    entry.body = body;
    entry.bytes = isCounted ? 0 : bodyBytes;
    this.#messageBytes += entry.bytes;
    this.size++;
    if (this.#publisherChanges < steadyChanges && message.publisherId !== this.#lastPublisherId) {
      this.#lastPublisherId = message.publisherId;
      this.#publisherChanges++;
    }
    return entry;
  }

  /** Removes the entry at `position`. Returns false if it has been removed before. */
  remove(position: number): boolean {
    if (position < this.#head) return false;
    const entry = this.#at(position);
    if (entry.message === null) return false;
    entry.message = null;
    entry.identifiers = null;
    this.size--;
    // The body is still needed if a later entry shares it.
    const next = entry.bytes > 0 ? this.#nextWithBody(position, entry.body) : null;
    if (next === null) this.#messageBytes -= entry.bytes;
    else next.bytes += entry.bytes;
    while (this.#head < this.#tail && this.#at(this.#head).message === null) this.#head++;
    if (this.size === 0 && this.#mask >= keptSlotsMax) {
      this.#slots = [];
      this.#mask = -1;
    }
    return true;
  }

  /** Removes the {@link oldest} entry, which has been encoded. */
  removeOldest(): void {
    this.#publisherChanges = 0;
    this.remove(this.#head);
  }

  /** Sets the offset of an encoded body in the last entries, if they have that body. */
  shareBody(body: number, bodyAt: number): void {
    for (let position = this.#tail - 1; position >= this.#head && this.#at(position).body === body; position--) {
      this.#at(position).bodyAt = bodyAt;
    }
  }

  /**
   * Returns the time at which the entries must be written, and starts the wait of the new ones. The wait follows the
   * subscribers: it continues while they acknowledge the oldest entries, because then tickets complete without a write.
   */
  dueAt(now: number): number {
    if (this.size === 0) return Infinity;
    for (let position = Math.max(this.#head, this.#timedEnd); position < this.#tail; position++) {
      this.#at(position).since = now;
    }
    this.#timedEnd = this.#tail;
    this.#headChecks = this.#timedHead === this.#head ? this.#headChecks + 1 : 0;
    this.#timedHead = this.#head;
    const limit = this.#at(this.#head).since + waitMillisecondsMax;
    // Steady traffic has frequent turns. If one gap fills the whole wait, the broker itself has probably paused, and a
    // write would only prolong the pause.
    const hasPaused = this.#headChecks === 1 && now >= this.#headSince + stalledMilliseconds && this.#isSteady(now);
    // Near the limit, the gap may be the wait for the timer of `timerAt`, which can fire early.
    const restarts = hasPaused && now + 2 * stalledMilliseconds < limit;
    if (this.#headChecks === 0 || restarts) this.#headSince = now;
    const due = Math.min(this.#headSince + stalledMilliseconds, limit);
    // No turn ended in time, for example because all publishers wait for their acknowledgements.
    if (now > due + stalledMilliseconds && this.#isSteady(now)) this.#steadyFrom = now + unsteadyMilliseconds;
    return due;
  }

  /**
   * Returns the time for the timer that enforces `due`, the result of {@link dueAt}. In steady traffic the end of each
   * turn checks `due`, and the timer only enforces the upper bound. A 2 ms timeout would make the kernel reprogram its
   * timer for every sleep, which in a virtual machine adds a tenth to the cost of a message.
   */
  timerAt(due: number): number {
    return this.size > 0 && this.#isSteady(due) ? this.#at(this.#head).since + waitMillisecondsMax : due;
  }

  #isSteady(time: number): boolean {
    return this.#publisherChanges === steadyChanges && time >= this.#steadyFrom;
  }

  #at(position: number): LiveEntry {
    return this.#slots[position & this.#mask] as LiveEntry;
  }

  #nextWithBody(after: number, body: number): LiveEntry | null {
    for (let position = after + 1; position < this.#tail; position++) {
      const entry = this.#at(position);
      if (entry.body !== body) break;
      if (entry.message !== null) return entry;
    }
    return null;
  }

  #grow(): void {
    const length = Math.max(initialSlots, this.#slots.length * 2);
    const slots = new Array<LiveEntry>(length);
    for (let position = this.#head; position < this.#head + length; position++) {
      slots[position & (length - 1)] = position < this.#tail ? this.#at(position) : new LiveEntry();
    }
    this.#slots = slots;
    this.#mask = length - 1;
  }
}
