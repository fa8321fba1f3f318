// Tells operators while the broker as a whole turns new connections away.
import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";
import { type Logger, systemClock } from "../../foundation/base/mod.ts";

/** The broker-wide conditions under which new connections are refused, and their descriptions for operators. */
export const refusalCauses = {
  connections: "max_connections is reached",
  openFiles: "the open file limit is reached",
  memory: "the process uses more memory than max_memory_bytes allows",
  budget: "the memory budget is used up",
  eventLoop: "the event loop delay exceeds max_event_loop_delay_ms",
} as const;

/** A key of {@link refusalCauses}. */
export type RefusalCause = keyof typeof refusalCauses;

/**
 * A cause is reported for this long after it was last seen. That limits the log to one entry per episode. It also lets
 * a health check learn of a lack of file descriptors, during which the check itself cannot connect.
 */
const reportedMilliseconds = 5000;

const pollMilliseconds = 1000;

/** Logs when a {@link RefusalCause} begins and ends, and lists the current causes. */
export class RefusalWatch {
  readonly #logger: Logger;
  readonly #poll: () => RefusalCause | null;
  /** When each cause was last seen, in monotonic milliseconds. */
  readonly #seenAt = new Map<RefusalCause, number>();
  #nextPoll = 0;
  #polledConnections = 0;
  #probedAt = -Infinity;
  #lacksDescriptors = false;

  /** @param poll returns the limit that would refuse a connection now, without system calls */
  constructor(logger: Logger, poll: () => RefusalCause | null) {
    this.#logger = logger;
    this.#poll = poll;
  }

  /** The descriptions of the current causes. */
  get current(): string[] {
    return Array.from(this.#seenAt.keys(), (cause) => refusalCauses[cause]);
  }

  note(cause: RefusalCause, now: number): void {
    if (!this.#seenAt.has(cause)) this.#logger.warn("refusing new connections", { reason: refusalCauses[cause] });
    this.#seenAt.set(cause, now);
  }

  /** @param accepted the number of connections accepted so far */
  tick(now: number, accepted: number): void {
    // Without a descriptor, the kernel or libuv drops a connection unseen. So check after each accept, and rarely else.
    const isDue = now >= this.#nextPoll;
    if (isDue || accepted !== this.#polledConnections) this.#probeDescriptors(now);
    this.#polledConnections = accepted;
    if (!isDue) return;
    this.#nextPoll = now + pollMilliseconds;
    const cause = this.#poll();
    // Reaching `max_connections` exactly harms nobody until a connection is refused.
    if (cause !== null && (cause !== "connections" || this.#seenAt.has(cause))) this.note(cause, now);
    for (const [ended, seenAt] of this.#seenAt) {
      if (now < seenAt + reportedMilliseconds) continue;
      this.#seenAt.delete(ended);
      this.#logger.info("no longer refusing new connections", { reason: refusalCauses[ended] });
    }
  }

  /** Reuses a result for a millisecond of real time, because a manual clock runs thousands of ticks in a burst. */
  #probeDescriptors(now: number): void {
    const realNow = systemClock.now();
    if (realNow >= this.#probedAt + 1) {
      this.#probedAt = realNow;
      this.#lacksDescriptors = lacksDescriptors();
    }
    if (this.#lacksDescriptors) this.note("openFiles", now);
  }
}

function lacksDescriptors(): boolean {
  try {
    closeSync(openSync(devNull, "r"));
    return false;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return code === "EMFILE" || code === "ENFILE";
  }
}
