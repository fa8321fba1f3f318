import type { Clock, Timer } from "../../foundation/base/mod.ts";
import type { LossListener } from "../../mqtt/session/mod.ts";

const countDelayMilliseconds = 1000;

/** Decides when a shard's losses are stored: a new entry immediately, and a further loss within a second. */
export class SaveSchedule {
  readonly #clock: Pick<Clock, "now" | "after">;
  readonly #save: () => boolean;
  #pending: { readonly timer: Timer; readonly isImmediate: boolean } | null = null;

  /** @param save returns false if the store accepts no writes now */
  constructor(clock: Pick<Clock, "now" | "after">, save: () => boolean) {
    this.#clock = clock;
    this.#save = save;
  }

  /** Allocates nothing while a write is pending. */
  readonly onLoss: LossListener = (loss) => {
    if (loss === "first" && this.#pending?.isImmediate !== true) this.#saveAfter(0);
    else if (this.#pending === null) this.#saveAfter(countDelayMilliseconds);
  };

  cancel(): void {
    this.#pending?.timer.cancel();
    this.#pending = null;
  }

  #saveAfter(milliseconds: number): void {
    this.cancel();
    const timer = this.#clock.after(milliseconds, () => {
      this.#pending = null;
      if (!this.#save()) this.#saveAfter(countDelayMilliseconds);
    });
    this.#pending = { timer, isImmediate: milliseconds === 0 };
  }
}
