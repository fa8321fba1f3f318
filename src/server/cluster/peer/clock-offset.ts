import type { Clock } from "../../../foundation/base/mod.ts";

/** Length of a measurement window. */
const windowMilliseconds = 5000;

/**
 * Estimates how far a peer's clock is ahead of the local clock, from the timestamps that the peer sends. Network delay
 * makes the peer's clock appear slow, so the largest recent difference is the best estimate.
 */
export class ClockOffset {
  /** Milliseconds; null before the first sample. */
  ahead: number | null = null;
  readonly #clock: Clock;
  #largest = -Infinity;
  #since = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Adds a sample. @param wallTime the timestamp just received from the peer */
  note(wallTime: number): void {
    const ahead = wallTime - this.#clock.wallTime();
    const now = this.#clock.now();
    if (now - this.#since > windowMilliseconds) {
      if (this.#since > -Infinity) this.ahead = this.#largest;
      this.#since = now;
      this.#largest = -Infinity;
    }
    this.#largest = Math.max(this.#largest, ahead);
    this.ahead = Math.max(this.ahead ?? -Infinity, ahead);
  }
}
