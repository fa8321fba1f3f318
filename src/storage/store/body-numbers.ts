// Body numbers have 48 bits, and advance by the number of slots, which is 128 in a cluster. They last forever because
// they are reused: a number only has to differ from those of the bodies that are still stored.
import { assert } from "../../foundation/base/mod.ts";
import type { EventLog } from "./events/event-log.ts";

/** The numbers between two others, which are excluded. */
export type NumberRange = readonly [after: number, before: number];

const numbersEnd = 2 ** 48;

/** A store counts upwards until this number. The rest lasts a busy shard three weeks. */
const reuseFrom = numbersEnd - 2 ** 44;

const buckets = 4096;

/** Gaps within an aligned range of this many numbers are not reused. */
export const bodyBucketSize: number = numbersEnd / buckets;

/** Finds a large gap between any amount of numbers, in constant memory. */
export class UsedNumbers {
  readonly #lowest = new Float64Array(buckets).fill(Infinity);
  readonly #highest = new Float64Array(buckets);

  add(number: number): void {
    const bucket = Math.floor(number / bodyBucketSize);
    if (number < (this.#lowest[bucket] as number)) this.#lowest[bucket] = number;
    if (number > (this.#highest[bucket] as number)) this.#highest[bucket] = number;
  }

  /** Ignores the gaps within a bucket. */
  largestGap(): NumberRange {
    let largest: NumberRange = [0, 0];
    let after = 0;
    for (let bucket = 0; bucket <= buckets; bucket++) {
      const before = this.#lowest[bucket] ?? numbersEnd;
      if (before === Infinity) continue;
      largest = larger(largest, [after, before]);
      after = this.#highest[bucket] ?? 0;
    }
    return largest;
  }
}

/** Dependencies of {@link BodyNumbers}. */
export interface BodyNumbersDependencies {
  readonly log: EventLog;
  /** Returns a range that no entry has whose event was recorded before the call. */
  readonly findFree: () => Promise<NumberRange>;
}

/** Moves a shard's body numbers to a free range, long before its present range ends. Each slot has its own numbers. */
export class BodyNumbers {
  readonly #dependencies: BodyNumbersDependencies;
  #end = numbersEnd;
  /** Infinity during a search. */
  #searchAt = reuseFrom;

  constructor(dependencies: BodyNumbersDependencies) {
    this.#dependencies = dependencies;
  }

  /** Call after a restore, which has set the log's last body. */
  restored(free: NumberRange): void {
    if (this.#dependencies.log.lastBody >= reuseFrom) this.#use(free);
  }

  /** Call before events are written. */
  check(): void {
    const { lastBody } = this.#dependencies.log;
    assert(lastBody < this.#end, "a body number is not in use");
    if (lastBody >= this.#searchAt) void this.#search();
  }

  async #search(): Promise<void> {
    const { log, findFree } = this.#dependencies;
    const started = log.lastBody;
    this.#searchAt = Infinity;
    try {
      const [after, before] = await findFree();
      // The store may not have seen the numbers that were allocated during the search.
      this.#use(larger([after, Math.min(before, started)], [Math.max(after, log.lastBody), before]));
    } catch {
      // The store reports its own failures.
      this.#searchAt = log.lastBody + (this.#end - log.lastBody) / 16;
    }
  }

  #use([after, before]: NumberRange): void {
    const { log } = this.#dependencies;
    log.continueBodiesAfter(numberBefore(after, log.shardIndex ?? 0, log.stride));
    this.#end = before;
    this.#searchAt = (after + before) / 2;
  }
}

/** Returns the number in the round after `last` from which steps of `shardCount` yield a shard's numbers. */
export function numberBefore(last: number, shardIndex: number, shardCount: number): number {
  return (Math.floor(last / shardCount) + 1) * shardCount + shardIndex;
}

function larger(one: NumberRange, other: NumberRange): NumberRange {
  return other[1] - other[0] > one[1] - one[0] ? other : one;
}
