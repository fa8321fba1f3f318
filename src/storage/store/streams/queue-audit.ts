import { localName, tenantField } from "../../../foundation/protocol/mod.ts";
import { firstKey, getValue } from "../engine/database.ts";
import { KeySpace, spaceStart } from "../events/store-keys.ts";
import type { Catalog } from "./catalog.ts";
import { countQueue } from "./count-queue.ts";
import { sizeNames, StoredWorkQueue } from "./stored-queue.ts";
import type { StreamStoreDependencies } from "./stream-host.ts";
import { type KeyChanges, rangeOf } from "./stream-values.ts";

/** Lets work that is not an event change the catalog. */
export interface CommitGaps {
  /** Calls a function while no commit is in progress. */
  between<Result>(run: () => Result | Promise<Result>): Promise<Result>;
  /** Commits the catalog's changes together with others. Call only from {@link between}. */
  write(changes: KeyChanges): Promise<void>;
}

/** The pause between two counts of a queue that shows no sign of a loss. */
const pauseMilliseconds = 86_400_000;

/**
 * Corrects the counters of queues that have lost messages to corruption. Such messages can never be removed, so they
 * would count against the queue's limits forever. A replica is left alone, because only the log may change its catalog.
 */
export class QueueAudit {
  readonly #catalog: Catalog;
  readonly #dependencies: StreamStoreDependencies;
  readonly #gaps: CommitGaps;
  /** When each queue is counted next, in monotonic milliseconds, and its version at the last check. */
  readonly #progress = new WeakMap<StoredWorkQueue, { countAt: number; checkedVersion: number }>();

  constructor(catalog: Catalog, dependencies: StreamStoreDependencies, gaps: CommitGaps) {
    this.#catalog = catalog;
    this.#dependencies = dependencies;
    this.#gaps = gaps;
  }

  /** Counts each queue after the start, daily, and if its counters claim messages although it has none. */
  async run(): Promise<void> {
    const { database, pace } = this.#dependencies;
    for (const { data: queue, destination, changedAt } of Array.from(this.#catalog.committed.values())) {
      if (!(queue instanceof StoredWorkQueue)) continue;
      const { countAt = 0, checkedVersion = 0 } = this.#progress.get(queue) ?? {};
      const isDue = countAt <= pace.now();
      if (!isDue && checkedVersion === changedAt) continue;
      const isWanted = isDue ? queue.committed.messages + queue.committed.deadLetters > 0 : await this.#lacks(queue);
      if (isWanted && (await getValue(database, spaceStart(KeySpace.position))) === null) {
        await this.#recount(queue, destination.definition.name);
      }
      this.#progress.set(queue, {
        countAt: isDue ? pace.now() + pauseMilliseconds : countAt,
        checkedVersion: changedAt,
      });
    }
  }

  async #lacks(queue: StoredWorkQueue): Promise<boolean> {
    const isEmpty = async (space: KeySpace): Promise<boolean> =>
      (await firstKey(this.#dependencies.database, rangeOf(space, queue.id))) === null;
    if (queue.committed.messages > 0 && (await isEmpty(KeySpace.queueMessage))) return queue.committed.messages > 0;
    return queue.committed.deadLetters > 0 && (await isEmpty(KeySpace.deadLetter));
  }

  async #recount(queue: StoredWorkQueue, name: string): Promise<void> {
    const { database, logger } = this.#dependencies;
    const start = await this.#gaps.between(() => ({
      snapshot: database.snapshot(),
      counted: queue.committed,
      claimed: queue.claimedOffsets,
    }));
    await using snapshot = start.snapshot;
    const { counted } = start;
    const found = await countQueue(snapshot, queue.id, start.claimed);
    if (sizeNames.every((size) => found[size] === counted[size])) return;
    const messages = counted.messages + counted.deadLetters - found.messages - found.deadLetters;
    logger.error("queue has lost messages to corruption; correcting its counters", {
      queue: localName(name),
      ...tenantField(name),
      messages,
    });
    await this.#gaps.between(async () => {
      if (this.#catalog.change(queue.id) === null) return;
      const changes: KeyChanges = [];
      queue.correct(found, counted);
      queue.forgetClaims([...found.lostClaims], changes);
      await this.#gaps.write(changes);
    });
  }
}
