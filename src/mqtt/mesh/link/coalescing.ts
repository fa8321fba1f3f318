/** Messages per millisecond at which coalescing starts. */
const busyMessages = 32;

/**
 * Decides when to delay a batch for a remote shard. Each batch wakes up four threads, which costs more than dozens of
 * messages. Under load, at most one batch is sent per millisecond. At low rates, every batch is sent immediately.
 */
export class Coalescing {
  /** The millisecond in which messages are counted. */
  #counted = 0;
  #messages = 0;
  #isBusy = false;
  #sentAt = -1;

  /** Counts a message. @param now integer milliseconds */
  wrote(now: number): void {
    this.#count(now);
    this.#messages++;
  }

  /** A batch was sent. */
  sent(now: number): void {
    this.#sentAt = now;
  }

  /** True if the batch should wait for the next millisecond. */
  waits(now: number): boolean {
    this.#count(now);
    return this.#isBusy && this.#sentAt === now;
  }

  #count(now: number): void {
    if (now === this.#counted) return;
    this.#isBusy = this.#messages >= busyMessages * (now - this.#counted);
    this.#counted = now;
    this.#messages = 0;
  }
}
