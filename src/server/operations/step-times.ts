import { RecentMaximum } from "../../foundation/base/mod.ts";

/** A step that blocks clients for longer than this is counted as long. */
const longMilliseconds = 5;

/** Timing statistics for the steps of one operation. */
export interface StepStats {
  /** The longest step in the last minute, in milliseconds. */
  readonly longest: number;
  /** Steps longer than 5 ms since startup. */
  readonly long: number;
}

/** Statistics by operation name. `read` is the snapshot of all counters. */
export type StepStatsByName = Readonly<Record<string, StepStats>>;

interface Steps {
  readonly recent: RecentMaximum;
  long: number;
}

/** Measures how long management operations block the event loop. */
export class StepTimes {
  readonly #now: () => number;
  readonly #steps = new Map<string, Steps>();

  /** @param now monotonic milliseconds */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** Runs and times a step. For an asynchronous step, only the synchronous part counts. */
  time<Result>(name: string, step: () => Result): Result {
    const began = this.#now();
    try {
      return step();
    } finally {
      this.#record(name, began, this.#now());
    }
  }

  read(): StepStatsByName {
    const now = this.#now();
    return Object.fromEntries(
      Array.from(this.#steps, ([name, { recent, long }]) => [name, { longest: recent.max(now), long }]),
    );
  }

  #record(name: string, began: number, now: number): void {
    let steps = this.#steps.get(name);
    if (steps === undefined) {
      steps = { recent: new RecentMaximum(), long: 0 };
      this.#steps.set(name, steps);
    }
    steps.recent.note(now - began, now);
    if (now - began > longMilliseconds) steps.long++;
  }
}
