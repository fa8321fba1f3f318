/** Size of the shared memory of a {@link ThreadHeartbeat}. */
export const heartbeatBytes = 8;

/** The heartbeat of the flow thread, in shared memory, so that the shard can detect a blocked thread. */
export class ThreadHeartbeat {
  readonly #beats: Int32Array;
  readonly #flow: Int32Array;

  constructor(memory: SharedArrayBuffer) {
    this.#beats = new Int32Array(memory, 0, 1);
    this.#flow = new Int32Array(memory, 4, 1);
  }

  /** Keeps increasing unless the thread is blocked. */
  get beats(): number {
    return Atomics.load(this.#beats, 0);
  }

  beat(): void {
    Atomics.add(this.#beats, 0, 1);
  }

  /** Number of the flow whose module is running, or 0. */
  get flow(): number {
    return Atomics.load(this.#flow, 0);
  }

  set flow(number: number) {
    Atomics.store(this.#flow, 0, number);
  }
}
