import { setTimeout } from "node:timers/promises";

/** Waits between two checks of a condition that has no event. Polling in every turn would occupy a whole core. */
export function pollInterval(): Promise<void> {
  return setTimeout(10);
}
