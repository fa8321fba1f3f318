import type { AvailableMessage, Publication } from "../../storage/store/mod.ts";
import type { KnownDestination } from "./destinations.ts";
import type { StreamAccess } from "./stream-access.ts";

/** The earliest expiry is remembered for each range of this many offsets. */
const rangeOffsets = 256;

/** Deletes what has expired in a page. Returns when the other entries expire, and where the next page starts. */
type SweepPage = (from: number) => Promise<{ readonly times: ReadonlyMap<number, number>; readonly to: number }>;

/** Reads each entry once, and then only the ranges in which an entry has expired. */
class ExpirySchedule {
  /** Entries from this offset on have not been read. */
  readTo = 0;
  /** Store time, by the first offset of a range. */
  readonly #due = new Map<number, number>();

  async run(now: number, next: number, sweep: SweepPage): Promise<void> {
    let sweptTo = 0;
    const starts = [...this.#due].flatMap(([start, due]) => (due <= now ? [start] : []));
    for (const start of starts) this.#due.delete(start);
    for (const start of starts.toSorted((one, other) => one - other)) {
      sweptTo = await this.#sweep(Math.max(start, sweptTo), start + rangeOffsets, sweep);
    }
    await this.#sweep(this.readTo, next, sweep);
    this.readTo = next;
  }

  async #sweep(start: number, end: number, sweep: SweepPage): Promise<number> {
    let from = start;
    while (from < end) {
      const { times, to } = await sweep(from);
      for (const [offset, time] of times) {
        const range = offset - (offset % rangeOffsets);
        this.#due.set(range, Math.min(time, this.#due.get(range) ?? Infinity));
      }
      from = to;
    }
    return from;
  }
}

/** How the messages of a queue are removed. */
export interface MessageRemoval {
  /** Returns null for an expired or corrupt message, and removes that message. */
  decode(message: AvailableMessage): Publication | null;
  /** Records the removals. */
  flush(): void;
}

/** Deletes the expired messages and dead letters of a queue, wherever they are. Runs in one slot. */
export class QueueExpiry {
  readonly #queue: KnownDestination;
  readonly #access: StreamAccess;
  readonly #removal: MessageRemoval;
  readonly #messages = new ExpirySchedule();
  readonly #letters = new ExpirySchedule();
  #retries = 0;
  /** When all dead letters were last read, and the age limit at that time. */
  #lettersRead = { at: 0, age: 0 };
  #isRunning = false;

  constructor(queue: KnownDestination, access: StreamAccess, removal: MessageRemoval) {
    this.#queue = queue;
    this.#access = access;
    this.#removal = removal;
  }

  async run(): Promise<void> {
    const { next, queue } = this.#queue.status;
    const { definition, declaredBy } = this.#queue.destination;
    if (this.#isRunning || queue === null || definition.kind !== "queue") return;
    this.#isRunning = true;
    const now = this.#access.now();
    const age = (definition.deadLetterAgeSecondsMax ?? Infinity) * 1000;
    if (queue.retries !== this.#retries) this.#messages.readTo = 0;
    this.#retries = queue.retries;
    // A dead letter can appear at any offset, but cannot expire before the next complete read.
    if (age !== this.#lettersRead.age || now >= this.#lettersRead.at + age) {
      this.#letters.readTo = 0;
      this.#lettersRead = { at: now, age };
    }
    try {
      if (queue.mayExpire) await this.#messages.run(now, next, (from) => this.#sweepMessages(from));
      if (queue.deadLetters > 0 && age < Infinity && declaredBy?.length !== 0) {
        await this.#letters.run(now, next, (from) => this.#sweepLetters(from, age));
      }
    } catch (error) {
      this.#messages.readTo = 0;
      this.#letters.readTo = 0;
      this.#access.retryLater(error, () => {});
    }
    this.#isRunning = false;
  }

  async #sweepMessages(from: number): ReturnType<SweepPage> {
    const access = this.#access;
    const page = await access.read({ kind: "available", ...this.#range(from), includesClaimed: true });
    const times = new Map<number, number>();
    for (const entry of page?.messages ?? []) {
      const kept = entry.isHeld ? entry.message && access.decode(entry.message) : this.#removal.decode(entry);
      if (kept === null || kept.messageExpiryInterval < 0) continue;
      times.set(entry.offset, access.log.time.storedOf(kept.receivedAt) + kept.messageExpiryInterval * 1000);
    }
    this.#removal.flush();
    await access.written();
    return { times, to: page?.isLast === false ? page.to : Infinity };
  }

  async #sweepLetters(from: number, age: number): ReturnType<SweepPage> {
    const access = this.#access;
    const page = await access.read({ kind: "deadLetters", ...this.#range(from) });
    const times = new Map<number, number>();
    const offsets: number[] = [];
    for (const { offset, failedAt } of page?.messages ?? []) {
      const expiresAt = access.log.time.corrected(failedAt) + age;
      if (expiresAt <= access.now()) offsets.push(offset);
      else times.set(offset, expiresAt);
    }
    if (offsets.length > 0) access.record({ kind: "discard", id: this.#queue.destination.id, offsets });
    await access.written();
    return { times, to: page?.isLast === false ? page.to : Infinity };
  }

  #range(from: number): { id: number; from: number; limit: number; consistency: "own" } {
    return { id: this.#queue.destination.id, from, limit: rangeOffsets, consistency: "own" };
  }
}
