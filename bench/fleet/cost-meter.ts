import { readFileSync } from "node:fs";
import { threadTimes } from "../harness/thread-times.ts";

/** Measures the CPU time and disk writes of a process, from the meter's construction. */
export class CostMeter {
  readonly #pid: number;
  readonly #before: Counters;

  constructor(pid: number) {
    this.#pid = pid;
    this.#before = countersOf(pid);
  }

  /** Describes the costs so far, divided by `count`. */
  each(count: number): string {
    const now = countersOf(this.#pid);
    const part = (kind: keyof Counters): number => (now[kind] - this.#before[kind]) / count;
    const cpu = `${part("microseconds").toFixed(1)} µs of CPU each (main thread ${part("mainMicroseconds").toFixed(1)})`;
    return `${cpu}, ${Math.round(part("bytes"))} bytes written each`;
  }
}

interface Counters {
  readonly microseconds: number;
  readonly mainMicroseconds: number;
  readonly bytes: number;
}

function countersOf(pid: number): Counters {
  const times = threadTimes(pid);
  return {
    microseconds: [...times.values()].reduce((sum, { microseconds }) => sum + microseconds, 0),
    mainMicroseconds: times.get(String(pid))?.microseconds ?? 0,
    bytes: Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]),
  };
}
