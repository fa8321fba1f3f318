import type { Clock, MachineUptime } from "../../foundation/base/mod.ts";
import { type ClockSteps, firstValidTime, initialSteps } from "./clock-steps.ts";
import { setUint16, setUint32 } from "./events/big-endian.ts";

/** A reboot whose downtime store time has not counted, or may not have counted, as the wall clock shows it. */
export interface TimeGap {
  /** The store time at which the next run began. */
  readonly at: number;
  /** Store time minus the wall clock, before the gap. */
  readonly ahead: number;
  /** The store time of the last record before the reboot. Present while a correction of the clock still counts. */
  readonly from?: number | undefined;
  /** The downtime that was counted later. The times from `at` to `until` were stored before that, and lack it. */
  readonly corrections?: readonly { readonly until: number; readonly milliseconds: number }[];
}

/** Everything that arrived `before` a monotonic time is older by `milliseconds` than it seemed. */
export interface LateDowntime {
  readonly before: number;
  readonly milliseconds: number;
}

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
  /** A store time that no commit has passed; see {@link boundMilliseconds}. Default: 0. */
  readonly bound?: number;
  readonly gaps: readonly TimeGap[];
}

/** Interval at which the time record is rewritten. */
export const timeRecordMilliseconds = 3_600_000;

/** A commit that passes the stored bound moves it this far ahead, so that a gap follows all stored times. */
export const boundMilliseconds = 1000;

/** Error of new timestamps beyond which a step of the wall clock is recorded. */
const stepMillisecondsMin = 750;

/** Drift beyond which the wall clock is considered to have jumped. */
const toleratedMilliseconds = 2000;

/** The most that a reboot counts by an unconfirmed clock. A clock that is far ahead cannot end a default session. */
const downtimeMillisecondsMax = 7 * 24 * 3_600_000;

/** A step of the clock this soon after a reboot is its correction, even if the system does not report that. */
const correctionMillisecondsMax = 24 * 3_600_000;

/** The time within which the shards on other threads learn of a correction. */
const propagationMilliseconds = 5000;

/** Each gap can leave store time a second or two ahead of the real time. */
const gapErrorMilliseconds = 30_000;

/** Limits the history of a machine that often boots with a wrong clock. */
const gapsMax = 100;

/**
 * The time base of stored timestamps and of all expiry. It starts at wall clock time, and follows the monotonic clock
 * during a run. Between runs it follows the machine's uptime, or after a reboot the wall clock. It never goes back.
 */
export class StoreTime {
  /** The store's thread appends to this history, and sends it to the shards on other threads. */
  steps: ClockSteps = initialSteps(0);
  /** In the order of `at`. The store's thread sends them to the shards on other threads. */
  gaps: readonly TimeGap[] = [];
  /** The last store time at which the previous run is known to have been running; Infinity if there was none. */
  stoppedAt: number = Infinity;
  /** Set by the shard, whose memory holds times that were converted before the downtime was known. */
  onLateDowntime: (downtime: LateDowntime) => void = () => {};
  readonly #clock: Clock;
  /** Store time at which the monotonic clock was zero. */
  #epoch: number;
  /** The value of {@link ahead} at the last step that {@link separateStep} has noticed. */
  #separatedAhead = 0;
  /** The gap with which this run began, until {@link confirmClock} closes it. */
  #openGap: TimeGap | null = null;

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
    return this.corrected(stored) - this.#epoch;
  }

  /** Adds the downtime that a time lacks if it was stored between a boot and the correction of the clock. */
  corrected(stored: number): number {
    const corrections = this.#gapBefore(stored)?.corrections;
    if (corrections === undefined) return stored;
    let corrected = stored;
    for (const { until, milliseconds } of corrections) if (corrected < until) corrected += milliseconds;
    return corrected;
  }

  /** Returns the earliest stored time that is not before `time` once it is {@link corrected}. */
  earliestStored(time: number): number {
    const { at = 0, corrections = [] } = this.#gapBefore(time) ?? {};
    let stored = time;
    for (const { until, milliseconds } of corrections.toReversed())
      if (stored < until + milliseconds) stored = Math.max(at, stored - milliseconds);
    return stored;
  }

  #gapBefore(stored: number): TimeGap | undefined {
    let index = this.gaps.length - 1;
    while (index >= 0 && (this.gaps[index] as TimeGap).at > stored) index--;
    return index < 0 ? undefined : this.gaps[index];
  }

  /**
   * Converts the monotonic clock to wall clock milliseconds, accurate to half a second. Until the wall clock steps, a
   * stored timestamp gives the same result on every call, even in a later run. A gap does not change the result.
   */
  wallOf(monotonic: number): number {
    const stored = this.storedOf(monotonic);
    let { ahead } = this;
    for (let index = this.gaps.length - 1; index >= 0; index--) {
      const gap = this.gaps[index] as TimeGap;
      if (gap.at <= stored) break;
      ({ ahead } = gap);
    }
    return stored - wholeSeconds(ahead);
  }

  /** The inverse of {@link wallOf}. A time within a gap gives the nearest moment outside it. */
  monotonicOfWall(wall: number): number {
    let nearest = 0;
    let error = Infinity;
    for (let index = this.gaps.length; index >= 0 && error > 0; index--) {
      const next = this.gaps[index];
      const exact = wall + wholeSeconds(next?.ahead ?? this.ahead);
      const from = index === 0 ? -Infinity : (this.gaps[index - 1] as TimeGap).at + 1;
      const stored = Math.max(from, Math.min(exact, (next?.at ?? Infinity) - 1));
      if (Math.abs(stored - exact) < error) nearest = stored;
      error = Math.min(error, Math.abs(stored - exact));
    }
    return nearest - this.#epoch;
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

  /**
   * Resumes from the time record of an earlier run.
   * @param role a `replica` counts a long downtime only when its peers have confirmed its clock
   */
  resume(mark: TimeMark, role: "standalone" | "replica" = "standalone"): void {
    // The limit applies to messages from the future, which an import or another node can bring.
    this.stoppedAt = Math.max(mark.stored, Math.min(mark.latest ?? 0, mark.stored + timeRecordMilliseconds));
    const { passed, isGap } = this.#downtimeSince(mark, role);
    const isReboot = mark.uptime !== null && mark.uptime.boot !== this.#clock.uptime?.()?.boot;
    // A machine without a battery-backed clock boots with its last saved time.
    const awaitsCorrection = isReboot && role === "standalone" && this.#clock.isSynchronized?.() !== true;
    const at = Math.max(mark.stored + passed, isGap || awaitsCorrection ? (mark.bound ?? 0) : 0, this.stoppedAt);
    this.#epoch = at - this.#clock.now();
    // With a shift of whole seconds, `wallOf` is exact.
    if (isGap) this.ahead = Math.ceil(this.ahead / 1000) * 1000;
    this.steps = mark.steps;
    const ahead = mark.stored - mark.wall;
    this.#separatedAhead = ahead;
    // Stored times are rounded down to whole milliseconds.
    const gap = { at: Math.floor(at), ahead, from: awaitsCorrection ? mark.stored : undefined };
    this.#openGap = isGap ? gap : null;
    const earlier = isReboot ? mark.gaps.map((each) => ({ ...each, from: undefined })) : mark.gaps;
    this.gaps = earlier.concat(isGap || awaitsCorrection ? gap : []).slice(-gapsMax);
    if (role === "standalone") this.countLateDowntime();
  }

  /**
   * Counts the downtime of the last reboot that only a correction of the clock, or its synchronization, has revealed.
   * Only the store's thread calls this method. @returns true if {@link gaps} has changed
   */
  countLateDowntime(): boolean {
    const gap = this.gaps.at(-1);
    if (gap?.from === undefined) return false;
    const isSynchronized = this.#clock.isSynchronized?.() === true;
    const resumedAt = gap.at + lateMillisecondsOf(gap);
    if (!isSynchronized && this.now() - resumedAt > correctionMillisecondsMax) return false;
    const downtime = this.#advanceOfClock({ stored: gap.from, wall: gap.from - gap.ahead }, resumedAt - this.ahead);
    const milliseconds = Math.floor(gap.from + downtime - resumedAt);
    const isLate = milliseconds > toleratedMilliseconds;
    if (!isLate && !isSynchronized) return false;
    const until = Math.floor(this.now() + Math.min(propagationMilliseconds, milliseconds / 2));
    const corrections = (gap.corrections ?? []).concat(isLate ? { until, milliseconds } : []);
    this.#openGap = null;
    this.followGaps(
      this.gaps.with(this.gaps.length - 1, { ...gap, from: isSynchronized ? undefined : gap.from, corrections }),
    );
    return true;
  }

  /** Takes the result of {@link countLateDowntime}. */
  followGaps(gaps: readonly TimeGap[]): void {
    const gap = gaps.at(-1) as TimeGap;
    const milliseconds = lateMillisecondsOf(gap) - lateMillisecondsOf(this.gaps.at(-1) as TimeGap);
    this.gaps = gaps;
    this.#epoch += milliseconds;
    if (milliseconds > 0) this.onLateDowntime({ before: this.monotonicOf(gap.at), milliseconds });
  }

  /** True if this run began with a gap, and {@link confirmClock} has not been called. */
  get isUnconfirmed(): boolean {
    return this.#openGap !== null;
  }

  /**
   * Counts the downtime before this run after all, because the wall clock is known to be right now. It may have been
   * wrong before, so store time does not overtake it. Call before anything new is stored.
   */
  confirmClock(): void {
    if (this.#openGap === null) return;
    const { ahead } = this.#openGap;
    // A small difference is only the drift of the two clocks, and removing it would shift every stored time.
    this.#epoch += Math.max(0, (ahead > toleratedMilliseconds ? 0 : ahead) - this.ahead);
    this.gaps = this.gaps.slice(0, -1);
    this.#openGap = null;
  }

  /** Returns the time record from which the next run resumes. */
  mark(): TimeMark {
    const { steps, gaps } = this;
    return { stored: this.now(), wall: this.#clock.wallTime(), uptime: this.#clock.uptime?.() ?? null, steps, gaps };
  }

  /** Returns true if the wall clock has jumped since the record. */
  hasJumpedSince({ stored, wall }: TimeMark): boolean {
    return Math.abs(this.ahead - (stored - wall)) > toleratedMilliseconds;
  }

  /** Returns the downtime that counts, and whether the wall clock shows another downtime across a reboot. */
  #downtimeSince(mark: TimeMark, role: "standalone" | "replica"): { passed: number; isGap: boolean } {
    const { wall, uptime } = mark;
    const byWall = this.#clock.wallTime() - wall;
    const now = this.#clock.uptime?.() ?? null;
    if (uptime !== null && now !== null && now.boot === uptime.boot && now.milliseconds >= uptime.milliseconds) {
      // There was no reboot, so the uptime is reliable. It is coarse, so use it only if the wall clock disagrees.
      const byUptime = now.milliseconds - uptime.milliseconds;
      return { passed: Math.abs(byWall - byUptime) > toleratedMilliseconds ? byUptime : byWall, isGap: false };
    }
    const awaitsPeers = role === "replica" && byWall > timeRecordMilliseconds;
    const passed = awaitsPeers ? 0 : this.#advanceOfClock(mark, wall + byWall);
    return { passed, isGap: Math.abs(byWall - passed) > toleratedMilliseconds };
  }

  /** Returns the advance of the wall clock that counts, which excludes the correction of a clock that was behind. */
  #advanceOfClock({ stored, wall }: Pick<TimeMark, "stored" | "wall">, now: number): number {
    const wasBehind = stored - wall > toleratedMilliseconds;
    // A clock that is still behind store time has not been corrected. Store time may have followed a future clock.
    const isStillBehind = now < stored - gapErrorMilliseconds && now - wall <= downtimeMillisecondsMax;
    const since = wasBehind && !isStillBehind ? stored : wall;
    if (since < firstValidTime && now >= firstValidTime) return 0;
    const limit = this.#clock.isSynchronized?.() === true ? Infinity : downtimeMillisecondsMax;
    return Math.max(0, Math.min(now - since, limit));
  }
}

function lateMillisecondsOf({ corrections = [] }: TimeGap): number {
  return corrections.reduce((sum, { milliseconds }) => sum + milliseconds, 0);
}

function wholeSeconds(milliseconds: number): number {
  return Math.round(milliseconds / 1000) * 1000;
}
