import { assert } from "../../foundation/base/mod.ts";
import type { TopicFilter } from "../../foundation/protocol/mod.ts";
import type { DestinationStatus, QueueNotice } from "../../storage/store/mod.ts";
import { FilterGroups } from "./filter-groups.ts";
import type { QueueWorker } from "./queue-worker.ts";

/** With more notices waiting for a round to end, the whole queue is searched instead. */
const noticesMax = 100_000;

/**
 * Whether the pump searches for a worker.
 * * `idle`: the worker has no room, or its cursor is empty.
 * * `active`: the worker may have both room and a message.
 * * `stalled`: another search would find nothing, until the queue or the worker changes.
 */
export type WorkerState = "idle" | "active" | "stalled";

/** Changes of the cursors. They apply between rounds, because the result of a running search may be older. */
interface CursorChanges {
  readonly notices: QueueNotice[];
  /** The messages that may be available without a notice. */
  unnoticed: "nothing" | "appends" | "anything";
  readonly rewinds: Map<QueueWorker, number>;
}

/** The workers that a queue has on this shard. Decides for which of them the next round searches. */
export class WorkerPool {
  readonly byFilter: FilterGroups<QueueWorker> = new FilterGroups();
  /** An index of `QueueWorker.health`. */
  readonly unresponsive: Set<QueueWorker> = new Set();
  readonly #all = new Set<QueueWorker>();
  /** The workers by state, in the order in which they entered it. Only {@link move} changes a state. */
  readonly #byState: Record<WorkerState, Set<QueueWorker>> = { idle: new Set(), active: new Set(), stalled: new Set() };
  #changes = noChanges();

  get all(): ReadonlySet<QueueWorker> {
    return this.#all;
  }

  add(worker: QueueWorker): void {
    this.#all.add(worker);
    this.#byState[worker.state].add(worker);
    this.byFilter.add(worker.output.filter, worker);
  }

  remove(worker: QueueWorker): void {
    this.#all.delete(worker);
    this.unresponsive.delete(worker);
    this.#byState[worker.state].delete(worker);
    this.byFilter.delete(worker.output.filter, worker);
  }

  /** Changes the state of a worker, unless the worker has left. */
  move(worker: QueueWorker, state: WorkerState): void {
    if (worker.state === state || !this.#all.has(worker)) return;
    assert(this.#byState[worker.state].delete(worker), "a worker is listed under its state");
    worker.state = state;
    this.#byState[state].add(worker);
  }

  noteHealth(worker: QueueWorker): void {
    if (worker.isResponsive) this.unresponsive.delete(worker);
    else if (this.#all.has(worker)) this.unresponsive.add(worker);
  }

  activateStalled(): void {
    for (const worker of this.#byState.stalled) this.move(worker, "active");
  }

  notice(notices: Iterable<QueueNotice>): void {
    if (this.#all.size === 0) return;
    if (this.#changes.notices.length > noticesMax) this.miss("anything");
    else for (const notice of notices) this.#changes.notices.push(notice);
  }

  /** Records that some notices are missing. */
  miss(what: "appends" | "anything"): void {
    if (this.#changes.unnoticed !== "anything") this.#changes.unnoticed = what;
  }

  rewind(worker: QueueWorker, offset: number): void {
    const { rewinds } = this.#changes;
    rewinds.set(worker, Math.min(offset, rewinds.get(worker) ?? Infinity));
  }

  /** Returns one worker with room for each of up to `limit` filters. The filters take turns. Call between rounds. */
  nextLeads({ next, queue }: DestinationStatus, limit: number): QueueWorker[] {
    this.#updateCursors(next);
    const leads = new Map<TopicFilter | null, QueueWorker>();
    for (const worker of this.#byState.active) {
      if (leads.has(worker.output.filter)) continue;
      this.move(worker, "idle");
      if (queue?.messages === 0) worker.cursor.skipTo(next);
      if (!worker.cursor.isEmpty && worker.output.room() > 0) leads.set(worker.output.filter, worker);
      if (leads.size === limit) break;
    }
    for (const lead of leads.values()) this.move(lead, "active");
    return [...leads.values()];
  }

  #updateCursors(next: number): void {
    const { notices, unnoticed, rewinds } = this.#changes;
    this.#changes = noChanges();
    for (const worker of unnoticed === "nothing" ? [] : this.#all) {
      if (unnoticed === "anything") worker.cursor.rewind(0);
      worker.cursor.to = Math.max(worker.cursor.to, next);
      this.move(worker, "active");
    }
    for (const [worker, offset] of rewinds) {
      worker.cursor.rewind(offset);
      this.move(worker, "active");
    }
    for (const [offset, topic] of notices) {
      // A search can be ahead of the status. The notice for such a message is still to come.
      if (offset >= next) continue;
      for (const worker of topic === null ? this.#all : this.byFilter.matching(topic)) {
        worker.cursor.add(offset);
        this.move(worker, "active");
      }
    }
  }
}

function noChanges(): CursorChanges {
  return { notices: [], unnoticed: "nothing", rewinds: new Map() };
}
