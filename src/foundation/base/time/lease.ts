import type { Clock } from "./clock.ts";

/** Indexes of a {@link Lease}'s two numbers in shared memory. */
const Cell = { end: 0, taken: 1 } as const;

/**
 * The deadline until which a node is certain to own its shards' sessions. The lease is in shared memory, so a shard
 * that resumes after a process pause sees the expiry immediately, without waiting for a message.
 */
export class Lease {
  /** Pass this memory to another thread to share the lease. */
  readonly memory: SharedArrayBuffer;
  readonly #cells: Int32Array;
  readonly #clock: Pick<Clock, "now">;

  /** @param clock must be the same on all threads */
  constructor(
    clock: Pick<Clock, "now">,
    memory: SharedArrayBuffer = new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT),
  ) {
    this.memory = memory;
    this.#cells = new Int32Array(memory);
    this.#clock = clock;
  }

  /** Extends the lease until `end`, in milliseconds of the clock. */
  extend(end: number): void {
    Atomics.store(this.#cells, Cell.end, end | 0);
  }

  /** True if the lease has expired, so other nodes may declare this node dead. */
  get isOver(): boolean {
    // Only the low 32 bits are stored. The comparison is correct for differences below 24 days.
    return ((Atomics.load(this.#cells, Cell.end) - this.#clock.now()) | 0) <= 0;
  }

  /** Milliseconds since the lease expired; 0 while it is valid. */
  get overMilliseconds(): number {
    return Math.max(0, (this.#clock.now() - Atomics.load(this.#cells, Cell.end)) | 0);
  }

  /** True if other nodes may have taken over the sessions: the lease has expired and some nodes are unreachable. */
  get isTaken(): boolean {
    return this.isOver && Atomics.load(this.#cells, Cell.taken) === 1;
  }

  set isTaken(is: boolean) {
    Atomics.store(this.#cells, Cell.taken, is ? 1 : 0);
  }
}
