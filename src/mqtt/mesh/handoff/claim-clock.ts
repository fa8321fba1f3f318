/** Timestamps per count. The low bits hold the shard number. */
const shardsApart = 0x400;

/**
 * Counts per millisecond. A shard can make this many claims per millisecond without running ahead of the wall clock.
 */
const perMillisecond = 8;

/** 2020-01-01. */
const epoch = 1_577_836_800_000;

/** Lasts until 2054. The rest of the 53-bit range is reserved for logical increments. */
const countMax = (Number.MAX_SAFE_INTEGER + 1) / shardsApart - 2 ** 32;

/**
 * A hybrid logical clock that orders the CONNECTs of one client on different shards. All shards agree on the order, so
 * the latest connection wins no matter which claim arrives first. The clock follows the wall clock, and increments like
 * a Lamport clock (1978) if the wall clock stalls or is out of range.
 */
export class ClaimClock {
  readonly #shard: number;
  readonly #wallTime: () => number;
  #count = 0;
  /** The latest timestamp returned by {@link heartbeat}; 0 if all shards share one wall clock. */
  #broadcast = 0;

  /** @param wallTime milliseconds since 1970 */
  constructor(shard: number, wallTime: () => number) {
    this.#shard = shard % shardsApart;
    this.#wallTime = wallTime;
  }

  /** Returns a unique timestamp that is later than every timestamp this shard has created or seen. */
  tick(): number {
    this.#count = Math.max(this.#count + 1, this.#wall);
    return this.#count * shardsApart + this.#shard;
  }

  /**
   * A timestamp for a claim that is not sent to other shards. It is not later than any timestamp they create from now
   * on.
   */
  get quiet(): number {
    return this.#broadcast > 0 ? this.#broadcast : this.#wall * shardsApart;
  }

  /**
   * Returns the current time, which is broadcast to remote shards several times per second. Their subsequent timestamps
   * are then later, even if the local clock is ahead.
   */
  heartbeat(): number {
    this.#count = Math.max(this.#count, this.#wall);
    this.#broadcast = this.#count * shardsApart;
    return this.#broadcast;
  }

  /** Advances the clock to another shard's timestamp. */
  saw(timestamp: number): void {
    this.#count = Math.max(this.#count, Math.floor(timestamp / shardsApart));
  }

  get #wall(): number {
    const wall = Math.floor(this.#wallTime() - epoch) * perMillisecond;
    return wall > 0 && wall < countMax ? wall : 0;
  }
}
