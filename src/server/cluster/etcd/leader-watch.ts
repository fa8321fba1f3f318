import { type Clock, repeat } from "../../../foundation/base/mod.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { readStatus } from "../log/log-messages.ts";
import { pollMilliseconds } from "../poll-intervals.ts";

/**
 * Detects etcd leader changes. etcd silently drops requests that were forwarded to a failed leader, so waiting for the
 * request timeout would often add a second to the failover.
 */
export class LeaderWatch {
  readonly #client: EtcdClient;
  readonly #clock: Clock;
  /** Raft term of the latest known leader; 0 if unknown. */
  #term = 0;

  constructor(client: EtcdClient, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** Records the Raft term of a response. */
  heardOf(term: number): void {
    this.#term = Math.max(this.#term, term);
  }

  /**
   * Runs an etcd request. The signal fires if the leader changes, in which case the request must be retried.
   * @param statusMilliseconds timeout of each leader check. A timeout closes the connection that the request uses too.
   */
  async during<T>(ask: (isLost: AbortSignal) => Promise<T>, statusMilliseconds = 1000): Promise<T> {
    const lost = new AbortController();
    const poll = async (): Promise<void> => {
      if (!lost.signal.aborted && (await this.#hasChanged(statusMilliseconds))) lost.abort();
    };
    const timer = repeat(this.#clock, () => pollMilliseconds.short, poll);
    try {
      return await ask(lost.signal);
    } finally {
      timer.cancel();
    }
  }

  async #hasChanged(statusMilliseconds: number): Promise<boolean> {
    const answer = await this.#client.callMethod("Maintenance/Status", [], statusMilliseconds).catch(() => null);
    const { hasLeader, term } = answer === null ? { hasLeader: false, term: 0 } : readStatus(answer);
    if (!hasLeader || term <= this.#term) return false;
    const wasKnown = this.#term > 0;
    this.#term = term;
    return wasKnown;
  }
}
