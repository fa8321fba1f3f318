import type { Clock } from "../../../foundation/base/mod.ts";
import { threadProgram, WorkerPool } from "../../../foundation/async/mod.ts";
import type { StoredHashing } from "../password-entry.ts";
import type { StoredHash } from "./hash-cost.ts";

/** A task for a hashing thread. */
export interface HashTask {
  readonly password: Uint8Array;
  readonly hashing: StoredHashing;
  readonly salt: Uint8Array;
  readonly hash: Uint8Array;
}

/** An idle thread exits after this time to release its memory. */
const idleMilliseconds = 30_000;

const program = threadProgram("hash-thread", import.meta.url);

/**
 * Hashes passwords in threads that have a lower priority than the event loop (on Linux). The libuv pool runs at the
 * loop's priority, so with few cores it would delay clients. There is one thread per concurrent hash; the caller limits
 * concurrency.
 */
export class HashThreads {
  readonly #pool: WorkerPool<HashTask, boolean>;
  #closed = false;

  constructor(clock: Clock) {
    this.#pool = new WorkerPool({ program, name: "password hashing" }, clock, idleMilliseconds);
  }

  /** True if the password matches the entry; false after close. Rejects if a thread fails to start or exits. */
  async matches(password: Uint8Array, entry: StoredHash): Promise<boolean> {
    try {
      // Send copies: cloning a view clones its whole underlying buffer.
      return await this.#pool.run({
        password: Uint8Array.from(password),
        hashing: entry.hashing,
        salt: Uint8Array.from(entry.salt),
        hash: Uint8Array.from(entry.hash),
      });
    } catch (error) {
      if (this.#closed) return false;
      throw error;
    }
  }

  /** Terminates all threads, including busy ones. */
  close(): void {
    this.#closed = true;
    void this.#pool.stopAll();
  }
}
