/** Limits the number of concurrent tasks. Other tasks wait in FIFO order. */
export class Semaphore {
  readonly #max: number;
  #running = 0;
  /** Waiting tasks, starting at index `#next`. */
  #waiting: (() => void)[] = [];
  #next = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** Tasks that run or wait. */
  get size(): number {
    return this.#running + this.#waiting.length - this.#next;
  }

  async run<Result>(task: () => Promise<Result>): Promise<Result> {
    if (this.#running >= this.#max) await new Promise<void>((resolve) => void this.#waiting.push(resolve));
    else this.#running++;
    try {
      return await task();
    } finally {
      this.#release();
    }
  }

  /** Passes the permit to the next waiting task, or frees it if there is none. */
  #release(): void {
    const next = this.#waiting[this.#next];
    if (next === undefined) {
      this.#running--;
      return;
    }
    this.#next++;
    // Trim in bulk, because each shift of a long array moves all its elements.
    if (this.#next === this.#waiting.length || this.#next >= 1024) {
      this.#waiting = this.#waiting.slice(this.#next);
      this.#next = 0;
    }
    next();
  }
}
