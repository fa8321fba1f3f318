import { queueKeys } from "../../foundation/config/mod.ts";
import type { QueueDefinition } from "../../storage/store/mod.ts";

/** With this factor, the first retry is quick, and the default of five attempts still outlasts a minute. */
const growth = 4;

const jitter = 0.25;

/** Multiples of this number spread evenly between two integers. */
const goldenRatio = (1 + Math.sqrt(5)) / 2;

/** Returns the milliseconds between a failure and the next attempt. The jitter is the same on all shards and nodes. */
export function retryDelay(
  settings: Pick<QueueDefinition, "retryDelaySeconds" | "retryDelaySecondsMax">,
  offset: number,
  failedAttempts: number,
): number {
  const first = settings.retryDelaySeconds ?? queueKeys.retry_delay_seconds.default;
  const longest = Math.max(first, settings.retryDelaySecondsMax ?? queueKeys.max_retry_delay_seconds.default);
  if (first === 0 || failedAttempts === 0) return 0;
  const seconds = Math.min(longest, first * growth ** (failedAttempts - 1));
  return Math.round(seconds * 1000 * (1 + jitter * (((offset + failedAttempts) * goldenRatio) % 1)));
}
