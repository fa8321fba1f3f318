import type { Clock } from "../../../foundation/base/mod.ts";

/** etcd commits this many concurrent parts with one fsync. */
const partsMax = 16;

/** How much longer than the fastest recent request a part may take. Half of etcd's election timeout. */
const queueMillisecondsMax = 250;

/** How much the fastest time rises with each part while the window is at its minimum. */
const riseMilliseconds = 25;

/** The slowest link on which a first attempt succeeds: 1 Mbit/s. */
const bytesPerMillisecondMin = 125;

/** The time that a request gets for its size, because etcd reports no progress while it replicates a request. */
export function transferMilliseconds(bytes: number): number {
  return Math.floor(bytes / bytesPerMillisecondMin);
}

/**
 * The congestion window for the parts of large records. Raft has one queue, so the commits of all nodes and the reads
 * of the membership wait behind the parts in flight. The window keeps that wait short on a slow link.
 */
export class PartWindow {
  readonly #clock: Clock;
  /** The number of parts that may be in flight. */
  #size = 2;
  #fastestMilliseconds = Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Resolves when all parts have been transferred, and rejects as soon as `attempt` rejects.
   * @param attempt gets the number of failures since the last success, and returns false if the part must be retried
   */
  async transfer(count: number, attempt: (part: number, failures: number) => Promise<boolean>): Promise<void> {
    const waiting = Array.from({ length: count }, (_, part) => part);
    const inFlight = new Map<number, Promise<void>>();
    let failures = 0;
    const send = async (part: number): Promise<void> => {
      const startedAt = this.#clock.now();
      if (await attempt(part, failures)) {
        failures = 0;
        this.#adapt(this.#clock.now() - startedAt);
      } else {
        failures++;
        this.#size = 1;
        waiting.unshift(part);
      }
      inFlight.delete(part);
    };
    while (waiting.length + inFlight.size > 0) {
      for (const part of waiting.splice(0, this.#size - inFlight.size)) inFlight.set(part, send(part));
      await Promise.race(inFlight.values());
    }
  }

  #adapt(milliseconds: number): void {
    // The minimum rises slowly, so that it follows a round trip that has become longer.
    this.#fastestMilliseconds = Math.min(
      milliseconds,
      this.#fastestMilliseconds + (this.#size === 1 ? riseMilliseconds : 0),
    );
    const isQueued = milliseconds > this.#fastestMilliseconds + queueMillisecondsMax;
    this.#size = isQueued ? Math.max(this.#size - 1, 1) : Math.min(this.#size + 1, partsMax);
  }
}
