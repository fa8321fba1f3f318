import type { Clock, Timer } from "./clock.ts";

/** A timer that is this late indicates a process pause rather than a busy loop. */
const pauseMilliseconds = 500;

/** Time allowed after a pause for reading the data that arrived during it. */
const graceMilliseconds = 1000;

/** Maximum consecutive pauses that extend a deadline, so that a machine that is always late still times out. */
const pausesMax = 5;

/**
 * Decides whether timeouts may be enforced. After a process pause (a frozen container, a migrated VM), peers may have
 * responded in time, and their data must be read first.
 */
export class DeadlineGuard {
  /** Monotonic milliseconds until which timeouts are suspended. */
  #until = Number.NEGATIVE_INFINITY;
  /** Consecutive pauses since timeouts were last enforced. */
  #pauses = 0;

  /** @param late the delay of the calling timer, in milliseconds */
  mayEnforce(now: number, late: number): boolean {
    if (late >= pauseMilliseconds && this.#pauses < pausesMax) {
      this.#pauses++;
      this.#until = now + graceMilliseconds;
    }
    if (now < this.#until) return false;
    this.#pauses = 0;
    return true;
  }
}

/** Like `clock.after`, for a peer's timeout: the deadline is extended after a process pause. */
export function afterDeadline(clock: Clock, milliseconds: number, run: () => void): Timer {
  let pauses = 0;
  const wait = (time: number): Timer => {
    const due = clock.now() + time;
    return clock.after(time, () => {
      const wasPaused = clock.now() - due >= pauseMilliseconds;
      if (wasPaused && pauses++ < pausesMax) timer = wait(graceMilliseconds);
      else run();
    });
  };
  let timer = wait(milliseconds);
  return { cancel: () => timer.cancel() };
}
