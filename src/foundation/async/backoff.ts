import type { Clock, Random } from "../base/mod.ts";

/** The shortest and the longest delay of an exponential backoff, in milliseconds. */
export type BackoffRange = readonly [min: number, max: number];

/**
 * Returns the delay before a retry: the minimum for `attempt` 0, then twice as long each time, up to the maximum.
 *
 * @param random adds jitter, so that clients that failed together do not retry together. Jitter shortens the delay by
 * up to a quarter, but never below the minimum.
 */
export function backoffMilliseconds(attempt: number, [min, max]: BackoffRange, random?: Random): number {
  const delay = Math.min(min * 2 ** attempt, max);
  return Math.max(min, delay - (random?.below(Math.floor(delay / 4) + 1) ?? 0));
}

/** The delays of a {@link RestartBackoff}. */
export interface RestartBackoffOptions {
  /** Milliseconds without a crash after which the backoff resets. */
  readonly quietMilliseconds: number;
  readonly pauseMillisecondsMin: number;
  readonly pauseMillisecondsMax: number;
  /** Adds jitter. Needed only where several nodes can fail at the same time. */
  readonly random?: Random | undefined;
}

/** Defaults for local restarts, which do not affect other nodes. */
const defaultLimits: RestartBackoffOptions = {
  quietMilliseconds: 30_000,
  pauseMillisecondsMin: 1000,
  pauseMillisecondsMax: 30_000,
};

/** Restart delay for a crashed component: none after the first crash, then exponential backoff. */
export class RestartBackoff {
  readonly #clock: Clock;
  readonly #limits: RestartBackoffOptions;
  #crashes = 0;
  #lastAt = -Infinity;

  constructor(clock: Clock, limits: Partial<RestartBackoffOptions> = {}) {
    this.#clock = clock;
    this.#limits = { ...defaultLimits, ...limits };
  }

  /** Records a crash, and returns the restart delay in milliseconds. */
  next(): number {
    const now = this.#clock.now();
    // The restart delay does not count as time without a crash.
    if (now - this.#lastAt > this.#limits.quietMilliseconds + this.#pause()) this.#crashes = 0;
    this.#lastAt = now;
    this.#crashes++;
    return this.#pause();
  }

  #pause(): number {
    const { pauseMillisecondsMin, pauseMillisecondsMax, random } = this.#limits;
    if (this.#crashes < 2) return 0;
    return backoffMilliseconds(this.#crashes - 2, [pauseMillisecondsMin, pauseMillisecondsMax], random);
  }
}
