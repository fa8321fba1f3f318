import type { Clock } from "../../foundation/base/mod.ts";

/** Resolves after a delay, or rejects as soon as the signal is aborted. */
export async function delay(clock: Clock, milliseconds: number, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  if (milliseconds === 0) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const end = (): void => resolve();
  const timer = clock.after(milliseconds, end);
  signal.addEventListener("abort", end);
  await promise;
  timer.cancel();
  signal.removeEventListener("abort", end);
  signal.throwIfAborted();
}
