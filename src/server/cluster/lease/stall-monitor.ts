import { readFileSync, readlinkSync } from "node:fs";
import type { Clock } from "../../../foundation/base/mod.ts";

/** A thread's state in the kernel's scheduler. */
export interface ThreadActivity {
  /** CPU time that the thread has used. */
  readonly cpuMilliseconds: number;
  /** True if the thread is running or waiting for a core. */
  readonly isRunnable: boolean;
}

/** `busy`: the event loop is late, but its thread is working or waiting for a core. `hung`: it spins or is blocked. */
export type Liveness = "responsive" | "busy" | "hung";

/** A stall counts as a hang after this many times the CPU limit, however little CPU time the thread gets. */
const slowdownMax = 10;

/** Linux reports CPU time in ticks of this length on all supported architectures. */
const tickMilliseconds = 10;

/** Distinguishes a busy event loop from a hung one. Runs on another thread, which pings that event loop. */
export class StallMonitor {
  readonly #clock: Pick<Clock, "now">;
  readonly #read: () => ThreadActivity;
  readonly #cpuMillisecondsMax: number;
  /** The unanswered ping; null if there is none. */
  #ping: { readonly time: number; readonly cpuMilliseconds: number } | null = null;
  #cpuMilliseconds = 0;

  /** @param cpuMillisecondsMax CPU time that one turn of the event loop may take */
  constructor(clock: Pick<Clock, "now">, read: () => ThreadActivity, cpuMillisecondsMax: number) {
    this.#clock = clock;
    this.#read = read;
    this.#cpuMillisecondsMax = cpuMillisecondsMax;
  }

  /** Call periodically. After the result `responsive`, the caller must send the next ping. */
  check(): Liveness {
    const [time, { cpuMilliseconds, isRunnable }] = [this.#clock.now(), this.#read()];
    const isWorking = isRunnable || cpuMilliseconds > this.#cpuMilliseconds;
    this.#cpuMilliseconds = cpuMilliseconds;
    if (this.#ping === null) {
      this.#ping = { time, cpuMilliseconds };
      return "responsive";
    }
    const isSpinning = cpuMilliseconds - this.#ping.cpuMilliseconds > this.#cpuMillisecondsMax;
    const isOverdue = time - this.#ping.time > this.#cpuMillisecondsMax * slowdownMax;
    return isWorking && !isSpinning && !isOverdue ? "busy" : "hung";
  }

  /** Call when the event loop has responded to the ping. */
  responded(): void {
    this.#ping = null;
  }
}

/** The statistics file of the calling thread, for {@link readActivity}. Null on systems other than Linux. */
export function ownStatisticsFile(): string | null {
  try {
    return `/proc/${readlinkSync("/proc/thread-self")}/stat`;
  } catch {
    return null;
  }
}

/** Reads a thread's activity. Without a statistics file, the thread is assumed to have a core to itself. */
export function readActivity(file: string | null, clock: Pick<Clock, "now">): ThreadActivity {
  if (file === null) return { cpuMilliseconds: clock.now(), isRunnable: true };
  try {
    const text = readFileSync(file, "latin1");
    // See proc_pid_stat(5): the state follows the command name, and utime and stime are fields 14 and 15.
    const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
    const ticks = Number(fields[11]) + Number(fields[12]);
    return { cpuMilliseconds: ticks * tickMilliseconds, isRunnable: fields[0] === "R" };
  } catch {
    // No file descriptor is left. Only a response to the ping then shows that the thread is alive.
    return { cpuMilliseconds: 0, isRunnable: false };
  }
}
