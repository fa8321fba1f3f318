// While the store admits no new data, a QoS 1 message for connected stored sessions stays in memory. Its publisher
// waits for their PUBACKs instead of a commit. See docs/internals/delivery.md.

/** A subscriber is stalled while its oldest unstored message has been the oldest for this long. */
const stalledMilliseconds = 5000;

/** Collects the acknowledgements of one unstored message. */
export class AckTracker {
  state: "open" | "confirmed" | "failed" = "open";
  /** The creator holds the first count until the message is routed. */
  #awaited = 1;
  readonly #onSettled: (tracker: AckTracker) => void;

  constructor(onSettled: (tracker: AckTracker) => void) {
    this.#onSettled = onSettled;
  }

  /** Adds a receiver, which later calls {@link settle}. */
  expect(): void {
    this.#awaited++;
  }

  /** Reports the outcome of one receiver. The first failure or the last confirmation decides. */
  settle(outcome: "confirmed" | "failed"): void {
    if (this.state !== "open" || (outcome === "confirmed" && --this.#awaited > 0)) return;
    this.state = outcome;
    this.#onSettled(this);
  }
}

/** The unstored messages that one session has not acknowledged. */
export class AwaitedAcks {
  /** The tracker of the message that is being routed; otherwise null. */
  current: AckTracker | null = null;
  /** A stalled subscriber gets no further unstored messages. */
  isStalled = false;
  /** The number of trackers. */
  count = 0;
  /** By sequence number, oldest first. A newest value also has the trackers of the values that it has replaced. */
  readonly #trackers = new Map<number, AckTracker[]>();
  #oldest = 0;
  #oldestSince = 0;

  get messages(): number {
    return this.#trackers.size;
  }

  /** Call when the session has numbered a message. */
  added(sequence: number): void {
    if (this.current === null) return;
    this.current.expect();
    const trackers = this.#trackers.get(sequence) ?? [];
    trackers.push(this.current);
    this.#trackers.set(sequence, trackers);
    this.count++;
  }

  /** Call when a message leaves the session's queue. */
  settle(sequence: number, outcome: "confirmed" | "failed"): void {
    const trackers = this.#trackers.get(sequence) ?? [];
    this.count -= trackers.length;
    this.#trackers.delete(sequence);
    if (sequence === this.#oldest) this.isStalled = false;
    for (const tracker of trackers) tracker.settle(outcome);
  }

  /** Fails all trackers if the subscriber has become stalled. */
  checkProgress(now: number): void {
    const [oldest = 0] = this.#trackers.keys();
    if (oldest !== this.#oldest) {
      this.#oldest = oldest;
      this.#oldestSince = now;
    } else if (!this.isStalled && now - this.#oldestSince >= stalledMilliseconds) {
      this.isStalled = true;
      this.failAll();
    }
  }

  /** The messages stay queued, so a publisher that repeats a refused message may cause a duplicate. */
  failAll(): void {
    for (const trackers of this.#trackers.values()) for (const tracker of trackers) tracker.settle("failed");
  }
}
