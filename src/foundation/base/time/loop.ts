import type { Timer } from "./clock.ts";
import type { TimerWheel } from "./timer-wheel.ts";

/** A shard's event loop: its time, and ways to defer work. */
export interface Loop {
  /** Monotonic milliseconds of this turn. */
  readonly now: () => number;
  /** Milliseconds since 1970. */
  readonly wallTime: () => number;
  /** Coarse per-client timers, which may be 100 ms late. */
  readonly wheel: TimerWheel;
  /** Calls `run` once after a delay. The delay is extended after a process pause. */
  readonly after: (milliseconds: number, run: () => void) => Timer;
  /** Schedules the end of the turn, which flushes pending output and commits. */
  readonly wake: () => void;
  /** Calls `step` in later turns until it returns true. Use it for work that would block the loop. */
  readonly workLater: (step: () => boolean) => void;
}
