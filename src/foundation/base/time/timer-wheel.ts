/** A timer on a {@link TimerWheel}. The wheel manages these fields, which saves one object per timer. */
export interface WheelEntry {
  wheelNext: WheelEntry | null;
  wheelPrevious: WheelEntry | null;
  /** The entry's slot, or -1 if it is not scheduled. */
  wheelSlot: number;
  /** The tick at which the entry fires, or -1 if it is not scheduled. */
  wheelDue: number;
  /** Called once when it is due; it may schedule itself or others again. */
  onWheel(): void;
}

const slotCount = 512;

/**
 * A hashed timing wheel for many coarse timers at O(1) each. An entry is linked into slot `due % 512`. If it is not
 * yet due when the wheel reaches that slot, it stays for another revolution.
 *
 *     slot   0    1    2   ...  511
 *            |    |    |
 *            e    e    .        (doubly linked: cancel is O(1), nothing is allocated)
 *            e
 *
 * Keep-alive, session expiry, wills and deadlines wait here. An entry never fires early; it may fire up to one tick
 * late.
 */
export class TimerWheel {
  readonly #slots: (WheelEntry | null)[] = new Array<WheelEntry | null>(slotCount).fill(null);
  readonly #tickMilliseconds: number;
  readonly #onFailure: (error: unknown) => void;
  #tick: number;
  #size = 0;

  /** @param onFailure receives errors thrown by entries, which are bugs */
  constructor(tickMilliseconds: number, nowMilliseconds: number, onFailure: (error: unknown) => void) {
    this.#tickMilliseconds = tickMilliseconds;
    this.#onFailure = onFailure;
    this.#tick = Math.floor(nowMilliseconds / tickMilliseconds);
  }

  /** The time up to which everything that was due has fired. */
  get now(): number {
    return this.#tick * this.#tickMilliseconds;
  }

  /** Number of scheduled entries. */
  get size(): number {
    return this.#size;
  }

  /** Schedules or reschedules the entry to fire at or just after `dueMilliseconds`. */
  schedule(entry: WheelEntry, dueMilliseconds: number): void {
    this.cancel(entry);
    const due = Math.max(Math.ceil(dueMilliseconds / this.#tickMilliseconds), this.#tick + 1);
    const slot = due % slotCount;
    const next = this.#slots[slot] ?? null;
    entry.wheelDue = due;
    entry.wheelSlot = slot;
    entry.wheelNext = next;
    entry.wheelPrevious = null;
    if (next !== null) next.wheelPrevious = entry;
    this.#slots[slot] = entry;
    this.#size++;
  }

  /** Cancels the entry if it is scheduled. */
  cancel(entry: WheelEntry): void {
    // This also cancels an entry that #fire has unlinked but not yet run.
    entry.wheelDue = -1;
    this.#unlink(entry);
  }

  #unlink(entry: WheelEntry): void {
    if (entry.wheelSlot < 0) return;
    if (entry.wheelPrevious === null) this.#slots[entry.wheelSlot] = entry.wheelNext;
    else entry.wheelPrevious.wheelNext = entry.wheelNext;
    if (entry.wheelNext !== null) entry.wheelNext.wheelPrevious = entry.wheelPrevious;
    entry.wheelNext = null;
    entry.wheelPrevious = null;
    entry.wheelSlot = -1;
    this.#size--;
  }

  /** Returns the number of ticks after {@link now} in which no entry is due, up to `ticksMax`. */
  emptyTicks(ticksMax: number): number {
    for (let empty = 0; empty < ticksMax; empty++) {
      const tick = this.#tick + empty + 1;
      for (let entry = this.#slots[tick % slotCount] ?? null; entry !== null; entry = entry.wheelNext) {
        if (entry.wheelDue <= tick) return empty;
      }
    }
    return ticksMax;
  }

  /** Fires everything that is due at `nowMilliseconds`. */
  advance(nowMilliseconds: number): void {
    const target = Math.floor(nowMilliseconds / this.#tickMilliseconds);
    // After a long pause, one revolution is enough to visit every slot.
    if (target - this.#tick > slotCount) this.#tick = target - slotCount;
    while (this.#tick < target) {
      this.#tick++;
      this.#fire(this.#tick % slotCount, target);
    }
  }

  #fire(slot: number, target: number): void {
    // Unlink all due entries before running any, because a callback may cancel or schedule any entry.
    let due: WheelEntry[] | null = null;
    for (let entry = this.#slots[slot] ?? null; entry !== null;) {
      const next: WheelEntry | null = entry.wheelNext;
      if (entry.wheelDue <= target) (due ??= []).push(entry);
      entry = next;
    }
    if (due === null) return;
    for (const entry of due) this.#unlink(entry);
    for (const entry of due) {
      // An earlier callback may have cancelled this one or scheduled it again.
      if (entry.wheelSlot >= 0 || entry.wheelDue < 0) continue;
      entry.wheelDue = -1;
      this.#run(entry);
    }
  }

  /** Isolates a failing entry. Otherwise the remaining entries would never fire and their clients would leak. */
  #run(entry: WheelEntry): void {
    try {
      entry.onWheel();
    } catch (error) {
      this.#onFailure(error);
    }
  }
}
