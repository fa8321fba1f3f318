import type { Clock, Timer } from "../../foundation/base/mod.ts";
import type { LossListener } from "../../mqtt/session/mod.ts";

const delayMillisecondsMin = 1000;
const delayMillisecondsMax = 60_000;

/**
 * Decides when a shard's losses are stored: a new entry immediately, and its counts with a backoff, so that a
 * continuous loss causes one write per minute. A crash loses the counts since the last write.
 */
export class SaveSchedule {
  readonly #clock: Pick<Clock, "now" | "after">;
  readonly #save: () => boolean;
  #pending: { readonly timer: Timer; readonly isImmediate: boolean } | null = null;
  /** The delay of the last write, and its monotonic time. */
  #delayMilliseconds = 0;
  #savedAt = -Infinity;

  /** @param save returns false if the store accepts no writes now */
  constructor(clock: Pick<Clock, "now" | "after">, save: () => boolean) {
    this.#clock = clock;
    this.#save = save;
  }

  /** Allocates nothing while a write is pending. */
  readonly onLoss: LossListener = (loss) => {
    if (loss === "first" && this.#pending?.isImmediate !== true) this.#saveAfter(0);
    else if (this.#pending === null) this.#saveAfter(this.#nextDelay());
  };

  cancel(): void {
    this.#pending?.timer.cancel();
    this.#pending = null;
  }

  #nextDelay(): number {
    if (this.#clock.now() - this.#savedAt > delayMillisecondsMax) return delayMillisecondsMin;
    return Math.min(Math.max(2 * this.#delayMilliseconds, delayMillisecondsMin), delayMillisecondsMax);
  }

  #saveAfter(milliseconds: number): void {
    this.cancel();
    const timer = this.#clock.after(milliseconds, () => {
      this.#pending = null;
      this.#delayMilliseconds = milliseconds;
      this.#savedAt = this.#clock.now();
      if (!this.#save()) this.#saveAfter(delayMillisecondsMin);
    });
    this.#pending = { timer, isImmediate: milliseconds === 0 };
  }
}
