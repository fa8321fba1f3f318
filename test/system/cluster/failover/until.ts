import { pause, systemClock } from "../../../../src/foundation/base/mod.ts";

/** Longer than a client with the default Keep Alive needs to notice a dead connection. */
const timeoutMilliseconds = 100_000;

/** Polls a condition. An error counts as false. @param what describes the condition for the timeout's message */
export async function until(what: string, holds: () => boolean | Promise<boolean>, interval = 100): Promise<void> {
  let cause: unknown;
  for (const end = performance.now() + timeoutMilliseconds; performance.now() < end;) {
    try {
      if (await holds()) return;
    } catch (error) {
      cause = error;
    }
    await pause(systemClock, interval);
  }
  throw new Error(`timed out: ${what}`, { cause });
}
