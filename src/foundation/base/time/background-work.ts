/**
 * A FIFO queue of long tasks that are split into steps, so that they block the event loop for only a few milliseconds
 * per turn.
 */
export class BackgroundWork {
  readonly #now: () => number;
  readonly #steps: (() => boolean)[] = [];
  #next = 0;

  /** @param now monotonic milliseconds, read between two steps */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** Number of unfinished tasks. */
  get size(): number {
    return this.#steps.length - this.#next;
  }

  /** Adds a task. `step` does a small part of it and returns true when the task is complete. */
  add(step: () => boolean): void {
    this.#steps.push(step);
  }

  /** Runs at least one step, for about `milliseconds`. Unfinished tasks continue at the next call. */
  run(milliseconds: number): void {
    const end = this.#now() + milliseconds;
    while (this.#next < this.#steps.length) {
      if ((this.#steps[this.#next] as () => boolean)()) this.#next++;
      if (this.#now() >= end) break;
    }
    // Release the finished tasks.
    this.#steps.splice(0, this.#next);
    this.#next = 0;
  }
}
