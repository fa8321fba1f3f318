import { filterCovers, type TopicFilter, type TopicName } from "../../foundation/protocol/mod.ts";
import { FullSessions } from "./full-sessions.ts";

/** A full queue reported by another shard. */
interface RemoteQueue {
  readonly shard: number;
  /** The subscriptions of the queue's client. */
  readonly filters: readonly TopicFilter[];
}

/** Tracks the full queues of in-process clients on all shards. Messages routed to a full queue are rejected. */
export class FullQueues {
  /** The full queues of network clients, which {@link any} and {@link changes} do not cover. */
  readonly sessions: FullSessions = new FullSessions();
  /** True if any queue is full. */
  any = false;
  /** Incremented whenever a queue on this shard becomes full or has space again. */
  changes = 0;
  #own = 0;
  /** By client identifier. */
  readonly #remote = new Map<string, RemoteQueue>();
  /** The filters of all {@link #remote} queues; checked for each message while a queue is full. */
  #filters: readonly TopicFilter[] = [];

  /** Records that a queue on this shard has become full (true) or has space again (false). */
  noteOwn(isFull: boolean): void {
    this.#own += isFull ? 1 : -1;
    this.changes++;
    this.#refresh();
  }

  /** Records another shard's report. @param filters the client's subscriptions; empty if the queue has space */
  noteRemote(shard: number, clientId: string, filters: readonly TopicFilter[]): void {
    if (filters.length === 0) this.#remote.delete(clientId);
    else this.#remote.set(clientId, { shard, filters });
    this.#refresh();
  }

  /** Forgets the queues of a shard that has left. */
  forget(shard: number): void {
    for (const [clientId, queue] of this.#remote) if (queue.shard === shard) this.#remote.delete(clientId);
    this.#refresh();
  }

  /** True if messages of this topic would go to a full queue of another shard. */
  isFullElsewhere(topic: TopicName): boolean {
    for (let index = 0; index < this.#filters.length; index++) {
      if (filterCovers(this.#filters[index] as TopicFilter, topic)) return true;
    }
    return false;
  }

  #refresh(): void {
    this.#filters = Array.from(this.#remote.values(), ({ filters }) => filters).flat();
    this.any = this.#own > 0 || this.#filters.length > 0;
  }
}
