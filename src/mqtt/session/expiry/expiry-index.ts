import type { BacklogRange } from "../queue/backlog.ts";

/** Sequence numbers per block. Finding an expired message reads at most this many messages. */
const blockSize = 64;

/** The earliest expiry time in each block of a queue. A time may be too early, because messages leave unnoticed. */
export class ExpiryIndex {
  /** Monotonic milliseconds before which no message expires. */
  earliest: number = Infinity;
  /** Pairs of a block number and its time, ordered by block. */
  #pairs: number[] = [];

  /** @param goneTo no message up to this sequence number is queued any more */
  add(sequence: number, expiresAt: number, goneTo: number): void {
    this.earliest = Math.min(this.earliest, expiresAt);
    const pairs = this.#pairs;
    const block = Math.floor(sequence / blockSize);
    const at = this.#seek(block);
    // A literal has no spare capacity, and most queues need only one block.
    if (pairs.length === 0) this.#pairs = [block, expiresAt];
    else if (pairs[at] === block) pairs[at + 1] = Math.min(pairs[at + 1] as number, expiresAt);
    else {
      pairs.splice(at, 0, block, expiresAt);
      pairs.splice(0, this.#seek(Math.floor(goneTo / blockSize)));
    }
  }

  /** Removes and returns the ranges that may have expired messages. The caller adds their other messages again. */
  takeDue(now: number): Pick<BacklogRange, "after" | "last">[] {
    const ranges: { after: number; last: number }[] = [];
    if (now < this.earliest) return ranges;
    const pairs = this.#pairs;
    let kept = 0;
    this.earliest = Infinity;
    for (let at = 0; at < pairs.length; at += 2) {
      const block = pairs[at] as number;
      const time = pairs[at + 1] as number;
      if (time > now) {
        pairs[kept++] = block;
        pairs[kept++] = time;
        this.earliest = Math.min(this.earliest, time);
        continue;
      }
      const after = block * blockSize - 1;
      const previous = ranges.at(-1);
      if (previous?.last === after) previous.last += blockSize;
      else ranges.push({ after, last: after + blockSize });
    }
    pairs.length = kept;
    return ranges;
  }

  /** Returns the offset of the first pair whose block is not before `block`. */
  #seek(block: number): number {
    let low = 0;
    for (let high = this.#pairs.length / 2; low < high;) {
      const middle = (low + high) >>> 1;
      if ((this.#pairs[2 * middle] as number) < block) low = middle + 1;
      else high = middle;
    }
    return 2 * low;
  }
}
