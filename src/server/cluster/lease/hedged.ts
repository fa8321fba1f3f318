import { type Clock, pause } from "../../../foundation/base/mod.ts";

/** Limits of {@link hedged}. */
export interface Hedging {
  readonly clock: Clock;
  readonly attemptsMax: number;
  /** Delay after which the next attempt starts, although the earlier attempts are still pending. */
  readonly delayMilliseconds: number;
}

/**
 * Resolves with the first successful attempt. A failure starts the next attempt immediately.
 * @throws AggregateError if all attempts fail
 */
export async function hedged<Result>(
  attempt: (number: number) => Promise<Result>,
  { clock, attemptsMax, delayMilliseconds }: Hedging,
): Promise<Result> {
  const attempts: Promise<Result>[] = [];
  const succeeded = Promise.withResolvers<true>();
  while (attempts.length < attemptsMax) {
    const failed = Promise.withResolvers<false>();
    const next = attempt(attempts.length);
    attempts.push(next);
    next.then(
      () => succeeded.resolve(true),
      () => failed.resolve(false),
    );
    if (await Promise.race([succeeded.promise, failed.promise, pause(clock, delayMilliseconds)])) break;
  }
  return Promise.any(attempts);
}
