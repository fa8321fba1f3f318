/** Returns the option with which a Node.js program or thread first runs this module source. */
export function preloadOption(source: string): string {
  return `--import=data:text/javascript,${encodeURIComponent(source)}`;
}

/** Returns the option with which a broker's timers of exactly this delay fire only on SIGUSR2 (never in a thread). */
export function heldTimersOption(milliseconds: number): string {
  return preloadOption(`import timers from "node:timers";
    const [start, held] = [timers.setTimeout, []];
    process.once("SIGUSR2", () => held.forEach((run) => run()));
    timers.setTimeout = (run, delay, ...args) => {
      if (delay !== ${milliseconds}) return start(run, delay, ...args);
      held.push(run);
      return start(() => {}, delay);
    };`);
}
