import { systemClock } from "./clock.ts";
import { nextTurn } from "./next-turn.ts";

/**
 * Interruptible work that yields after each small step, such as a line of a file. The caller chooses whether to yield
 * to the event loop, so the same code serves both a CLI command and a busy broker.
 */
export type Steps<Result> = Generator<void, Result, void>;

/** Length of a time slice. It is short because several files may be read concurrently. */
const sliceMilliseconds = 2;

/** Runs all steps synchronously. */
export function finishNow<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/**
 * Runs the steps in slices of a few milliseconds, yielding to the event loop between slices.
 *
 * @param stepsPerCheck steps between two clock reads, which cost more than a short step
 */
export async function finishInSlices<Result>(steps: Steps<Result>, stepsPerCheck = 16): Promise<Result> {
  let end = systemClock.now() + sliceMilliseconds;
  for (let count = 1; ; count++) {
    const step = steps.next();
    if (step.done === true) return step.value;
    if (count % stepsPerCheck !== 0 || systemClock.now() < end) continue;
    await nextTurn();
    end = systemClock.now() + sliceMilliseconds;
  }
}
