import type { Clock, Timer } from "../../../foundation/base/mod.ts";
import { filterCovers, localName, type TopicFilter } from "../../../foundation/protocol/mod.ts";
import type { LocalSession } from "../../../mqtt/session/mod.ts";
import type { Publication, RetainedCursor, RetainedStore } from "../../../storage/store/mod.ts";
import { syntheticSubscription } from "./dead-letter-queue.ts";

/** Settings and dependencies of a {@link RetainedReplay}. */
export interface RetainedReplayOptions {
  /** The flow's `from`. */
  readonly filters: readonly TopicFilter[];
  /** Returns the flow's queue; undefined until it exists. */
  readonly queue: () => LocalSession | undefined;
  /** Messages from this publisher are left out. */
  readonly publisherId: string;
  readonly retained: RetainedStore;
  /** Withholds messages whose publisher has lost the right to publish them. Null: no check. */
  readonly sources: { allows(message: Publication): boolean } | null;
  /** Runs `work` in a turn, unless the store is failing. */
  readonly commit: (work: () => void) => Promise<boolean>;
  readonly clock: Clock;
}

/** The replay waits while the queue is longer, so that it neither fills the queue nor piles up during an outage. */
const queuedMax = 2000;

/** Topic levels visited per step. */
const levelsPerStep = 2000;

const stepMilliseconds = 20;

/** Adds the retained messages that match a flow's filters to its queue, in steps. */
export class RetainedReplay {
  readonly #options: RetainedReplayOptions;
  #index = 0;
  #cursor: RetainedCursor | null = null;
  #timer: Timer | null = null;

  /** Starts the replay. */
  constructor(options: RetainedReplayOptions) {
    this.#options = options;
    this.#schedule();
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#index = Infinity;
  }

  #schedule(): void {
    const { filters, clock, commit } = this.#options;
    if (this.#index >= filters.length) return;
    this.#timer = clock.after(stepMilliseconds, () => void commit(() => this.#step()).then(() => this.#schedule()));
  }

  #step(): void {
    const { filters, queue, retained, publisherId, sources } = this.#options;
    const session = queue();
    if (session === undefined) return;
    const subscription = syntheticSubscription(session);
    for (let levels = 0; levels < levelsPerStep && session.load < queuedMax && session.filled < 0.5; levels++) {
      const filter = filters[this.#index];
      if (filter === undefined) return;
      const cursor = (this.#cursor ??= retained.replay(filter));
      const message = cursor.next(1);
      // A newer message has reached the queue by itself.
      if (message !== null && !cursor.isNewer && localName(message.publisherId) !== publisherId) {
        const isFirstMatch = filters.findIndex((one) => filterCovers(one, message.topic.name)) === this.#index;
        if (isFirstMatch && sources?.allows(message) !== false) session.takeOver(message, subscription);
      }
      if (!cursor.done) continue;
      this.#cursor = null;
      this.#index++;
    }
  }
}
