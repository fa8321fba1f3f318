// Brings a bridge back from a fallback address. The connection to the primary is made while the fallback is still in
// use, so a primary that hangs, closes connections or rejects the bridge costs no message.
import type { Clock } from "../../../foundation/base/mod.ts";
import { withDeadline } from "../worker/with-deadline.ts";

/** Dependencies of a {@link PrimaryWatch}. */
export interface PrimaryWatchOptions<Connection> {
  readonly clock: Clock;
  /** Returns the delay before the next check. */
  readonly delayMilliseconds: () => number;
  /** Resolves with true if an attempt to connect would get no response. */
  readonly isSilent: (signal: AbortSignal) => Promise<boolean>;
  /** Resolves after the primary's CONNACK. */
  readonly connect: () => Promise<Connection>;
  readonly onFailure: (error: unknown) => void;
  readonly onConnected: () => void;
}

/** Tries the primary address at intervals, until it accepts a connection or the watch is stopped. */
export class PrimaryWatch<Connection> {
  readonly #options: PrimaryWatchOptions<Connection>;
  readonly #stopping = new AbortController();
  readonly #result: Promise<Connection | null>;

  constructor(options: PrimaryWatchOptions<Connection>) {
    this.#options = options;
    this.#result = this.#run();
  }

  /**
   * Returns the connection to the primary, or null. A pending CONNECT is awaited: within one cluster, it ends the
   * connection to the fallback before its own CONNACK arrives.
   */
  stop(): Promise<Connection | null> {
    this.#stopping.abort();
    return this.#result;
  }

  async #run(): Promise<Connection | null> {
    const { clock, delayMilliseconds, isSilent, connect, onFailure, onConnected } = this.#options;
    const { signal } = this.#stopping;
    const never = (): Promise<never> => new Promise(() => {});
    const isActive = (): boolean => !signal.aborted;
    while (isActive()) {
      await withDeadline(never, { clock, milliseconds: delayMilliseconds(), closing: signal }).catch(() => {
        // The deadline is the delay.
      });
      try {
        if (!isActive() || (await isSilent(signal)) || !isActive()) continue;
        const connection = await connect();
        onConnected();
        return connection;
      } catch (error) {
        onFailure(error);
      }
    }
    return null;
  }
}
