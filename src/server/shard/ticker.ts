import { type Clock, DeadlineGuard, type Timer, type TimerWheel } from "../../foundation/base/mod.ts";
import type { Turn } from "../../network/transport/mod.ts";

/** Tick of the timer wheel, and so the maximum delay of keep-alive, expiry and will timers. */
export const tickMilliseconds = 100;

/** Consecutive ticks without any other turn after which ticks are skipped. */
const idleTicksMin = 2;

/** Ticks that one sleep spans at most, so that periodic work still runs once a second. */
const sleepTicksMax = 10;

/** Dependencies of a {@link Ticker}. */
export interface TickerDependencies {
  readonly clock: Clock;
  readonly wheel: TimerWheel;
  readonly turn: Pick<Turn, "now" | "begin" | "refreshNow">;
  /** Called at the start of each tick with the tick's delay. Both numbers are monotonic milliseconds. */
  readonly beforeTimers: (now: number, late: number) => void;
  /** Called in each tick after the wheel's timers have fired. */
  readonly afterTimers: (now: number) => void;
  /** Returns false while periodic work is pending, which needs every tick. */
  readonly isIdle: () => boolean;
}

/**
 * Drives a shard's timer wheel and periodic work. An idle shard sleeps until the wheel's next deadline instead of
 * waking up for every tick. Any turn ends the sleep, since the turn may have scheduled a timer.
 */
export class Ticker {
  readonly #dependencies: TickerDependencies;
  readonly #deadlines = new DeadlineGuard();
  readonly #onTimer = (): void => this.#tick();
  #timer: Timer;
  #lastTick: number;
  #nextTick: number;
  /** `ticked`: the turn that the last tick began has not ended yet. */
  #state: "ticked" | "awake" | "asleep" | "stopped" = "awake";
  #idleTicks = 0;

  constructor(dependencies: TickerDependencies) {
    this.#dependencies = dependencies;
    this.#lastTick = dependencies.clock.now();
    this.#nextTick = this.#lastTick + tickMilliseconds;
    this.#timer = dependencies.clock.after(tickMilliseconds, this.#onTimer);
  }

  /** Has to be called at the end of each turn, after all other work. */
  endTurn(): void {
    if (this.#state === "ticked") return this.#endTickTurn();
    this.#idleTicks = 0;
    if (this.#state === "asleep") this.#wake();
  }

  stop(): void {
    this.#state = "stopped";
    this.#timer.cancel();
  }

  #tick(): void {
    const { clock, wheel, turn, beforeTimers, afterTimers } = this.#dependencies;
    turn.refreshNow();
    const now = clock.now();
    const late = Math.max(0, now - this.#nextTick);
    const isLate = late >= tickMilliseconds;
    // A process pause during a sleep is longer than the delay shows. Read pending input before a timeout fires.
    const overslept = isLate && this.#state === "asleep";
    this.#state = "ticked";
    this.#lastTick = now;
    this.#nextTick = now + tickMilliseconds;
    beforeTimers(now, late);
    const enforces = this.#deadlines.mayEnforce(now, late) && !overslept;
    if (enforces) wheel.advance(now);
    if (isLate || !enforces) this.#idleTicks = 0;
    afterTimers(now);
    this.#timer = clock.after(tickMilliseconds, this.#onTimer);
    turn.begin();
  }

  #endTickTurn(): void {
    const { wheel, isIdle } = this.#dependencies;
    this.#state = "awake";
    if (++this.#idleTicks < idleTicksMin || !isIdle()) return;
    // The sleep ends one tick before the deadline, so that a regular tick fires the timer.
    const ticks = wheel.emptyTicks(sleepTicksMax);
    if (ticks < 2) return;
    this.#state = "asleep";
    this.#scheduleTick(this.#lastTick + ticks * tickMilliseconds);
  }

  /** Resumes with the first tick after the start of this turn, so that a long turn is measured as a delay. */
  #wake(): void {
    this.#state = "awake";
    const skipped = Math.max(0, Math.floor((this.#dependencies.turn.now - this.#lastTick) / tickMilliseconds));
    const due = this.#lastTick + (skipped + 1) * tickMilliseconds;
    // An overdue tick stays as it is: its delay reveals a process pause.
    if (due < this.#nextTick) this.#scheduleTick(due);
  }

  #scheduleTick(due: number): void {
    const { clock } = this.#dependencies;
    this.#timer.cancel();
    this.#nextTick = due;
    // Node.js keeps a list of timers for each distinct delay, so the delay is an integer.
    this.#timer = clock.after(Math.max(0, Math.ceil(due - clock.now())), this.#onTimer);
  }
}
