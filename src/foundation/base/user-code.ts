// The one way to call a user's function whose result the broker does not wait for.

import type { Clock } from "./time/clock.ts";

/**
 * Returns a function that calls `callback`, and passes an exception or a rejection to `onError`. Either would otherwise
 * end the process, possibly on a message that any client can send.
 */
export function guardCallback<Args extends readonly unknown[]>(
  callback: (...args: Args) => unknown,
  onError: (error: unknown) => void,
): (...args: Args) => void {
  return (...args) => {
    try {
      const result = callback(...args);
      if (isPromise(result)) result.then(undefined, onError);
    } catch (error) {
      onError(error);
    }
  };
}

/** Returns a clock for user code, whose timers call their functions through {@link guardCallback}. */
export function guardClock(clock: Clock, onError: (error: unknown) => void): Clock {
  return {
    now: () => clock.now(),
    wallTime: () => clock.wallTime(),
    uptime: () => clock.uptime?.() ?? null,
    after: (milliseconds, run) => clock.after(milliseconds, guardCallback(run, onError)),
  };
}

/** True for a promise, which may come from any library or realm. */
export function isPromise(result: unknown): result is Promise<unknown> {
  return typeof result === "object" && result !== null && "then" in result && typeof result.then === "function";
}
