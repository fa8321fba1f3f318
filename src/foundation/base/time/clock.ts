import { existsSync, readFileSync } from "node:fs";
import { uptime } from "node:os";
import { performance } from "node:perf_hooks";
import { runAfter } from "./real-timers.ts";

/** A started timer. `cancel` may be called at any time, even after the timer has fired. */
export interface Timer {
  cancel(): void;
}

/** A machine's uptime. */
export interface MachineUptime {
  /** The boot id, which changes with every reboot. */
  readonly boot: string;
  readonly milliseconds: number;
}

/** The source of time. Akasa never uses the global clock or timers directly, so tests can control time. */
export interface Clock {
  /** Monotonic milliseconds, comparable between threads. */
  now(): number;
  /** Wall clock milliseconds since 1970, for times that are displayed or stored. */
  wallTime(): number;
  /** The machine's uptime, unaffected by clock changes; null if the system has no boot id. */
  uptime?(): MachineUptime | null;
  /** Returns true if the system reports that a time server has set the wall clock since the boot. */
  isSynchronized?(): boolean;
  /** Calls `run` once after `milliseconds`; does not keep the process alive. */
  after(milliseconds: number, run: () => void): Timer;
}

/** Offset from this thread's `performance.now()` to the machine's monotonic clock. */
const threadOffset = Number(process.hrtime.bigint()) / 1e6 - performance.now();

/** The machine's clock. Fake timers of a test runner affect only `wallTime`. */
export const systemClock: Clock = {
  now: () => threadOffset + performance.now(),
  wallTime: () => Date.now(),
  uptime() {
    try {
      const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
      return { boot, milliseconds: uptime() * 1000 };
    } catch {
      // Only Linux has a boot id.
      return null;
    }
  },
  // Only systemd-timesyncd reports this without a system call that `ProtectClock` forbids.
  isSynchronized: () => existsSync("/run/systemd/timesync/synchronized"),
  after: runAfter,
};

/** Resolves after a delay. Does not keep the process alive. */
export function pause(clock: Clock, milliseconds: number): Promise<void> {
  return new Promise((resolve) => void clock.after(milliseconds, resolve));
}

/** The result of {@link within} for work that is still pending. */
export const timedOut: unique symbol = Symbol("timed out");

/** Waits for `work` for a limited time. After a timeout, the work continues, and its rejection is ignored. */
export async function within<Work>(
  clock: Pick<Clock, "after">,
  milliseconds: number,
  work: Work,
): Promise<Awaited<Work> | typeof timedOut> {
  const timeout = Promise.withResolvers<typeof timedOut>();
  const timer = clock.after(milliseconds, () => timeout.resolve(timedOut));
  try {
    return await Promise.race([work, timeout.promise]);
  } finally {
    timer.cancel();
  }
}

/** Calls `task` after each delay until it is cancelled. An asynchronous task ends before the next delay starts. */
export function repeat(clock: Clock, delayMilliseconds: () => number, task: () => Promise<void> | void): Timer {
  let isCancelled = false;
  const schedule = (): void => {
    if (!isCancelled) timer = clock.after(delayMilliseconds(), run);
  };
  const run = (): void => {
    const running = task();
    if (running === undefined) schedule();
    else void running.then(schedule);
  };
  let timer = clock.after(delayMilliseconds(), run);
  return {
    cancel(): void {
      isCancelled = true;
      timer.cancel();
    },
  };
}

interface ManualTimer extends Timer {
  readonly due: number;
  readonly run: () => void;
}

/** A clock that advances only when a test advances it. */
export class ManualClock implements Clock {
  #now = 0;
  #epoch: number;
  #timers: ManualTimer[] = [];

  constructor(epoch = 1_700_000_000_000) {
    this.#epoch = epoch;
  }

  now(): number {
    return this.#now;
  }

  wallTime(): number {
    return this.#epoch + this.#now;
  }

  /** Sets the wall clock without affecting the monotonic clock or timers. */
  setWallTime(milliseconds: number): void {
    this.#epoch = milliseconds - this.#now;
  }

  after(milliseconds: number, run: () => void): Timer {
    const timer: ManualTimer = {
      due: this.#now + milliseconds,
      run,
      cancel: () => {
        this.#timers = this.#timers.filter((other) => other !== timer);
      },
    };
    this.#timers.push(timer);
    return timer;
  }

  /** Simulates a process pause: time passes, but timers do not fire until the next {@link advance}. */
  standStill(milliseconds: number): void {
    this.#now += milliseconds;
  }

  /**
   * Advances the time and runs, in order, every timer that becomes due. An advance of more than two weeks runs at most
   * one timer per five seconds until its last day, because it would otherwise run tens of millions.
   */
  advance(milliseconds: number): void {
    const target = this.#now + milliseconds;
    const coarseUntil = milliseconds > 14 * 86_400_000 ? target - 86_400_000 : -Infinity;
    for (;;) {
      let next: ManualTimer | undefined;
      for (const timer of this.#timers) {
        if (timer.due <= target && (next === undefined || timer.due < next.due)) next = timer;
      }
      if (next === undefined) break;
      next.cancel();
      this.#now = Math.max(this.#now + (this.#now < coarseUntil ? 5000 : 0), next.due);
      next.run();
    }
    this.#now = target;
  }
}
