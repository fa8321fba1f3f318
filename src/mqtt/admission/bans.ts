/** The threshold and duration of automatic bans. */
export interface BanOptions {
  /** Number of offences within the window that triggers a ban; 0 disables bans. */
  readonly offencesMax: number;
  readonly windowMilliseconds: number;
  /** Duration of the first ban. It doubles with each further ban. */
  readonly banMilliseconds: number;
  readonly banMillisecondsMax: number;
}

/** An active automatic ban. */
export interface Ban {
  readonly name: string;
  /** Remaining duration. */
  readonly milliseconds: number;
  /** Bans so far, this one included. */
  readonly bans: number;
}

interface Record {
  /** When each offence of the window happened, oldest first; at most `offencesMax`. */
  offences: number[];
  bannedUntil: number;
  /** Number of bans so far; reset after `banMillisecondsMax` without an offence. */
  bans: number;
  lastAt: number;
}

/** Maximum number of tracked names. Beyond it, the least recent offender is evicted. */
const recordsMax = 65_536;

/** Counts offences by address or client identifier, and bans repeat offenders with exponential backoff. */
export class Bans {
  readonly #options: BanOptions;
  readonly #records = new Map<string, Record>();

  constructor(options: BanOptions) {
    this.#options = options;
  }

  /** Number of tracked names. */
  get size(): number {
    return this.#records.size;
  }

  isBanned(name: string, now: number): boolean {
    const record = this.#records.get(name);
    return record !== undefined && now < record.bannedUntil;
  }

  /** Returns the remaining ban time in milliseconds; 0 if the name is not banned. */
  left(name: string, now: number): number {
    return Math.max(0, (this.#records.get(name)?.bannedUntil ?? 0) - now);
  }

  /** Records an offence. Returns true if it triggers a ban. */
  offend(name: string, now: number): boolean {
    const { offencesMax, windowMilliseconds, banMilliseconds, banMillisecondsMax } = this.#options;
    const record = this.#recordOf(name, now);
    if (now - record.lastAt > banMillisecondsMax) record.bans = 0;
    record.lastAt = now;
    while (record.offences.length > 0 && now - (record.offences[0] as number) >= windowMilliseconds) {
      record.offences.shift();
    }
    record.offences.push(now);
    if (record.offences.length < offencesMax) return false;
    record.offences = [];
    record.bannedUntil = now + Math.min(banMilliseconds * 2 ** Math.min(record.bans, 30), banMillisecondsMax);
    record.bans++;
    return true;
  }

  /** Iterates over the active bans. */
  *banned(now: number): IterableIterator<Ban> {
    for (const [name, { bannedUntil, bans }] of this.#records) {
      if (now < bannedUntil) yield { name, milliseconds: bannedUntil - now, bans };
    }
  }

  /** Ends a ban, and forgets the offences; false if the name is not banned. */
  end(name: string, now: number): boolean {
    const wasBanned = this.isBanned(name, now);
    this.#records.delete(name);
    return wasBanned;
  }

  /** Adopts a ban from another shard. */
  adopt({ name, milliseconds, bans }: Ban, now: number): void {
    const record = this.#recordOf(name, now);
    record.lastAt = now;
    record.bannedUntil = Math.max(record.bannedUntil, now + milliseconds);
    record.bans = Math.max(record.bans, bans);
  }

  /** Removes names that have been idle for longer than the window and the longest ban. */
  sweep(now: number): void {
    const idle = Math.max(this.#options.banMillisecondsMax, this.#options.windowMilliseconds);
    for (const [name, { lastAt }] of this.#records) {
      // The map is ordered by last offence.
      if (now - lastAt <= idle) return;
      this.#records.delete(name);
    }
  }

  #recordOf(name: string, now: number): Record {
    const known = this.#records.get(name);
    if (known !== undefined) {
      // Reinsert the record to keep the map ordered by last offence.
      this.#records.delete(name);
      this.#records.set(name, known);
      return known;
    }
    if (this.#records.size >= recordsMax) {
      const [oldest] = this.#records.keys();
      if (oldest !== undefined) this.#records.delete(oldest);
    }
    const record = { offences: [], bannedUntil: 0, bans: 0, lastAt: now };
    this.#records.set(name, record);
    return record;
  }
}
