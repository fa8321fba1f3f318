import { runImmediately } from "./real-timers.ts";

/** Resolves in a later turn of the event loop, so that clients are served before long work continues. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => runImmediately(resolve));
}
