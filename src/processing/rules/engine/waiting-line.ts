/** Returns a promise that resolves when the obstacle may be gone, or null if there is no obstacle. */
type Obstacle = () => Promise<void> | null;

/** Runs tasks one at a time and in order, each as soon as there is no obstacle. */
export class WaitingLine {
  #last: Promise<unknown> = Promise.resolve();
  #length = 0;

  /** True if no task is waiting for its start. */
  get isEmpty(): boolean {
    return this.#length === 0;
  }

  /** Resolves with the result of the task, which never starts before this method has returned. */
  enter<Result>(obstacle: Obstacle, task: () => Result | Promise<Result>): Promise<Result> {
    this.#length++;
    const result = this.#runAfter(this.#last, obstacle, task);
    this.#last = Promise.allSettled([result]);
    return result;
  }

  async #runAfter<Result>(
    previous: Promise<unknown>,
    obstacle: Obstacle,
    task: () => Result | Promise<Result>,
  ): Promise<Result> {
    try {
      await previous;
      for (let wait = obstacle(); wait !== null; wait = obstacle()) await wait;
    } finally {
      this.#length--;
    }
    return task();
  }
}
