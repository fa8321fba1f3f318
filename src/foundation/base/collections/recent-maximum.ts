/** The window is six slots of ten seconds. */
const slotMilliseconds = 10_000;
const slotCount = 6;

/** The maximum of a value, such as event loop delay, over the last minute. Reading does not reset it. */
export class RecentMaximum {
  readonly #slots: Float64Array = new Float64Array(slotCount);
  #slot = 0;

  /** @param now monotonic milliseconds */
  note(value: number, now: number): void {
    this.#turnTo(now);
    const at = this.#slot % slotCount;
    this.#slots[at] = Math.max(this.#slots[at] as number, value);
  }

  /** Returns 0 if there was no value in the window. */
  max(now: number): number {
    this.#turnTo(now);
    return Math.max(...this.#slots);
  }

  /** Clears the slots that are being reused. */
  #turnTo(now: number): void {
    const slot = Math.floor(now / slotMilliseconds);
    for (let passed = Math.max(this.#slot, slot - slotCount); passed < slot; passed++) {
      this.#slots[(passed + 1) % slotCount] = 0;
    }
    this.#slot = Math.max(this.#slot, slot);
  }
}
