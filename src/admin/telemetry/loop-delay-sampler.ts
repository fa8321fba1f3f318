import type { Clock, Timer } from "../../foundation/base/mod.ts";

/** The sampling interval in milliseconds. */
const busyInterval = 20;

/** The sampling interval of an idle thread, which would otherwise wake up mainly to be sampled. */
const idleInterval = 250;

/** Milliseconds over which the thread's CPU use is measured. */
const loadInterval = 250;

/** The thread is idle below this fraction of a core. Sampling at the short interval uses less. */
const idleLoad = 0.02;

/** The thread's CPU time in milliseconds. */
function threadCpuMilliseconds(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

/** Samples the event loop delay, in seconds, by measuring how late a timer fires. */
export class LoopDelaySampler {
  readonly #clock: Clock;
  readonly #observe: (seconds: number) => void;
  readonly #cpuMilliseconds: () => number;
  #interval = busyInterval;
  #due: number;
  #timer: Timer;
  /** The time and the CPU time at which the current load measurement began. */
  #loadSince: number;
  #cpuBefore: number;

  constructor(clock: Clock, observe: (seconds: number) => void, cpuMilliseconds: () => number = threadCpuMilliseconds) {
    this.#clock = clock;
    this.#observe = observe;
    this.#cpuMilliseconds = cpuMilliseconds;
    this.#loadSince = clock.now();
    this.#cpuBefore = cpuMilliseconds();
    this.#due = this.#loadSince + busyInterval;
    this.#timer = clock.after(busyInterval, () => this.#sample());
  }

  stop(): void {
    this.#timer.cancel();
  }

  #sample(): void {
    const now = this.#clock.now();
    // A timer may come a fraction of a millisecond early.
    const delay = Math.max(0, now - this.#due);
    this.#observe(delay / 1000);
    if (this.#interval === idleInterval || now - this.#loadSince >= loadInterval) this.#adaptInterval(now, delay);
    this.#due = now + this.#interval;
    this.#timer = this.#clock.after(this.#interval, () => this.#sample());
  }

  #adaptInterval(now: number, delay: number): void {
    const cpu = this.#cpuMilliseconds();
    // A blocking call delays the loop without using CPU time.
    const isIdle = cpu - this.#cpuBefore < (now - this.#loadSince) * idleLoad && delay < busyInterval;
    this.#interval = isIdle ? idleInterval : busyInterval;
    this.#loadSince = now;
    this.#cpuBefore = cpu;
  }
}
