import type { Clock, MachineUptime } from "../base/mod.ts";
import { type ClockSteps, initialSteps } from "./clock-steps.ts";
import { setUint16, setUint32 } from "./events/big-endian.ts";

/** The last recorded relation between store time and the wall clock. */
export interface TimeMark {
  /** Store time, in milliseconds. */
  readonly stored: number;
  /** Wall clock milliseconds at the same instant. */
  readonly wall: number;
  /** The machine's uptime at that instant; null if unknown. */
  readonly uptime: MachineUptime | null;
  readonly steps: ClockSteps;
  /** The store time of the latest message of a stream or queue, which a crash can leave after `stored`. Default: 0. */
  readonly latest?: number;
}

/** Interval at which the time record is rewritten. */
export const timeRecordMilliseconds = 3_600_000;

/** Error of new timestamps beyond which a step of the wall clock is recorded. */
const stepMillisecondsMin = 750;

/** Drift beyond which the wall clock is considered to have jumped. */
const toleratedMilliseconds = 2000;

/** A wall clock before this time (2023, long before Akasa's first version) has not been set yet. */
const firstValidTime = 1_672_531_200_000;

/**
 * The time base of stored timestamps. It starts at wall clock time and advances steadily even if the wall clock jumps
 * during or between runs. For example, a machine without a real-time clock boots in 1970, or at its last shutdown time,
 * until it reaches a time server.
 */
export class StoreTime {
  /** The store's thread appends to this history, and sends it to the shards on other threads. */
  steps: ClockSteps = initialSteps(0);
  /** The last store time at which the previous run is known to have been running; Infinity if there was none. */
  stoppedAt: number = Infinity;
  readonly #clock: Clock;
  /** Store time at which the monotonic clock was zero. */
  #epoch: number;
  /** The value of {@link ahead} at the last step that {@link separateStep} has noticed. */
  #separatedAhead = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#epoch = clock.wallTime() - clock.now();
  }

  now(): number {
    return this.#epoch + this.#clock.now();
  }

  /** Converts this process's monotonic clock to store time. */
  storedOf(monotonic: number): number {
    return this.#epoch + monotonic;
  }

  /**
   * Writes {@link storedOf} as six bytes of whole milliseconds. A timestamp is too large for a small integer, so
   * passing it to another function would allocate.
   */
  writeStored(target: Buffer, at: number, monotonic: number): void {
    const stored = Math.max(0, Math.floor(this.#epoch + monotonic));
    setUint16(target, at, (stored / 2 ** 32) | 0);
    setUint32(target, at + 2, stored | 0);
  }

  /** Converts store time to this process's monotonic clock. */
  monotonicOf(stored: number): number {
    return stored - this.#epoch;
  }

  /**
   * Converts the monotonic clock to wall clock milliseconds, accurate to half a second. Until the wall clock steps, a
   * stored timestamp gives the same result on every call, even in a later run.
   */
  wallOf(monotonic: number): number {
    return this.storedOf(monotonic) - Math.round(this.ahead / 1000) * 1000;
  }

  /** Milliseconds by which the store is ahead of the wall clock. */
  get ahead(): number {
    return this.now() - this.#clock.wallTime();
  }

  set ahead(milliseconds: number) {
    this.#epoch = this.#clock.wallTime() + milliseconds - this.#clock.now();
    this.#separatedAhead = milliseconds;
  }

  /** The shift of new timestamps. It differs from that of the last step if the wall clock has stepped since. */
  get shift(): number {
    const last = this.steps.at(-1)?.shift ?? 0;
    // The thread may be suspended between reading the two clocks, so a step must show twice.
    if (Math.abs(this.ahead - last) < stepMillisecondsMin) return last;
    const { ahead } = this;
    return Math.abs(ahead - last) < stepMillisecondsMin ? last : Math.round(ahead);
  }

  /** Skips a millisecond after a step of the wall clock, so that the messages on its two sides differ in store time. */
  separateStep(): void {
    if (Math.abs(this.ahead - this.#separatedAhead) < stepMillisecondsMin) return;
    this.#epoch++;
    this.#separatedAhead = this.ahead;
  }

  /** Resumes from the time record of an earlier run. */
  resume(mark: TimeMark): void {
    // The limit applies to messages from the future, which an import or another node can bring.
    this.stoppedAt = Math.max(mark.stored, Math.min(mark.latest ?? 0, mark.stored + timeRecordMilliseconds));
    this.#epoch = Math.max(mark.stored + this.#passedSince(mark), this.stoppedAt) - this.#clock.now();
    this.steps = mark.steps;
    this.#separatedAhead = mark.stored - mark.wall;
  }

  /** Returns the time record from which the next run resumes. */
  mark(): TimeMark {
    const { steps } = this;
    return { stored: this.now(), wall: this.#clock.wallTime(), uptime: this.#clock.uptime?.() ?? null, steps };
  }

  /** Returns true if the wall clock has jumped since the record. */
  hasJumpedSince({ stored, wall }: TimeMark): boolean {
    return Math.abs(this.ahead - (stored - wall)) > toleratedMilliseconds;
  }

  #passedSince({ wall, uptime }: TimeMark): number {
    const byWall = this.#clock.wallTime() - wall;
    const now = this.#clock.uptime?.() ?? null;
    if (uptime !== null && now !== null && now.boot === uptime.boot && now.milliseconds >= uptime.milliseconds) {
      // There was no reboot, so the uptime is reliable. It is coarse, so use it only if the wall clock disagrees.
      const byUptime = now.milliseconds - uptime.milliseconds;
      return Math.abs(byWall - byUptime) > toleratedMilliseconds ? byUptime : byWall;
    }
    // If the downtime is unknown, assume 0, so that nothing expires early.
    return wall < firstValidTime ? 0 : Math.max(0, byWall);
  }
}
