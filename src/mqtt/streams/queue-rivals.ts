import { type TopicName, topicMatches } from "../../foundation/protocol/mod.ts";
import type { SlotWorkers } from "../../storage/store/mod.ts";
import type { KnownDestination } from "./destinations.ts";
import type { FilterGroups } from "./filter-groups.ts";
import type { QueueWorker } from "./queue-worker.ts";
import type { StreamAccess } from "./stream-access.ts";

/** A slot whose workers have more distinct filters is assumed to want every topic. */
const filtersMax = 16;

/** The workers that a queue has in other slots. Each slot records its own workers in the store. */
export class QueueRivals {
  readonly #queue: KnownDestination;
  readonly #access: StreamAccess;
  /** The last recorded workers of this slot, as JSON. */
  #recorded = "";
  #seen = 0;

  constructor(queue: KnownDestination, access: StreamAccess) {
    this.#queue = queue;
    this.#access = access;
  }

  /** The number of other slots that have workers. */
  get slots(): number {
    return this.#others().length;
  }

  /** The number of responsive workers. */
  get workers(): number {
    return this.#others().reduce((sum, { count, unresponsive = 0 }) => sum + count - unresponsive, 0);
  }

  /** Returns true if the number of responsive workers has changed since the last call. */
  haveChanged(): boolean {
    const before = this.#seen;
    this.#seen = this.workers;
    return this.#seen !== before;
  }

  /** Returns true if a worker in another slot has subscribed to the topic. */
  want(topic: TopicName, which: "responsive" | "any"): boolean {
    return this.#others()
      .filter(({ count, unresponsive = 0 }) => which === "any" || count > unresponsive)
      .some(({ filters }) => filters?.some((filter) => topicMatches(filter, topic)) ?? true);
  }

  /** Records this slot's workers if they have changed. */
  announce(count: number, unresponsive: number, own: FilterGroups<QueueWorker>): void {
    if (this.#access.log.shardIndex === null || this.#access.isStopped) return;
    const workers: SlotWorkers = { count, filters: own.filters(filtersMax), ...(unresponsive > 0 && { unresponsive }) };
    if (JSON.stringify(workers) === this.#recorded) return;
    this.#recorded = JSON.stringify(workers);
    this.#access.record({ kind: "workers", id: this.#queue.destination.id, workers });
  }

  #others(): readonly SlotWorkers[] {
    const slots = Object.entries(this.#queue.status.queue?.workersBy ?? {});
    return slots.flatMap(([slot, workers]) => (Number(slot) === this.#access.slot ? [] : [workers]));
  }
}
