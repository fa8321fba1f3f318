import { assert } from "../../foundation/base/mod.ts";

/** Upper bound (exclusive) of shard numbers. */
export const shardsMax = 0x1_0000;

/**
 * A Lamport clock (1978), which gives all shards the same total order of events. Everything that a shard has seen is
 * earlier than what it does next. Timestamps are unique, because their low 16 bits are the shard number.
 */
export class MeshClock {
  readonly shard: number;
  #count = 0;

  constructor(shard: number) {
    assert(shard >= 0 && shard < shardsMax, "a shard number fits in 16 bits");
    this.shard = shard;
  }

  /** The latest timestamp that this shard has created or seen. */
  get latest(): number {
    return this.#count * shardsMax + this.shard;
  }

  /** Returns a timestamp that is later than every timestamp this shard has created or seen. */
  tick(): number {
    this.#count++;
    return this.latest;
  }

  /** Advances the clock to another shard's timestamp. */
  saw(timestamp: number): void {
    const count = Math.floor(timestamp / shardsMax);
    if (count > this.#count) this.#count = count;
  }
}
