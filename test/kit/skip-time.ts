import type { ManualClock } from "../../src/foundation/base/mod.ts";

const exactMilliseconds = 5 * 60_000;
const strideMilliseconds = 10_000;

/** Advances a broker's clock. A day has almost a million ticks, so only the first and the last minutes run them all. */
export function skipTime(clock: ManualClock, milliseconds: number): void {
  const end = clock.now() + milliseconds;
  clock.advance(Math.min(milliseconds, exactMilliseconds));
  while (end - clock.now() > exactMilliseconds) {
    clock.standStill(Math.max(strideMilliseconds, Math.floor((end - clock.now()) / 1000)));
    clock.advance(0);
  }
  if (end > clock.now()) clock.advance(end - clock.now());
}
