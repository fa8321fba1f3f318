import type { Clock, Logger } from "../../../foundation/base/mod.ts";
import { isDamage, markCorrupt } from "../../../storage/store/mod.ts";

/** Repairs count towards their limit, and are reported in /health, for this long. */
const rememberedMilliseconds = 3_600_000;

/** A store that becomes corrupt more often has a cause that another copy will not remove. */
const repairsMax = 5;

/**
 * The state of a storage node's store.
 * * `intact`: no corruption is known.
 * * `corrupt`: the store must not be read, and is replaced when the node joins.
 * * `abandoned`: the store is corrupt again after too many repairs. The node stays out until it is restarted.
 */
export type ReplicaState = "intact" | "corrupt" | "abandoned";

/** Tracks the corruption of the local store across the incarnations of a node. */
export class ReplicaHealth {
  readonly #folder: string;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #state: ReplicaState = "intact";
  #repairedAt: readonly number[] = [];

  /** @param folder the data directory */
  constructor(folder: string, { clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#folder = folder;
    this.#clock = clock;
    this.#logger = logger;
  }

  get state(): ReplicaState {
    return this.#state;
  }

  /** The number of repairs in the last hour. */
  get recentRepairs(): number {
    return this.#repairedAt.filter((time) => this.#clock.now() - time < rememberedMilliseconds).length;
  }

  /** Notes corruption, also for the next run. Only the first report is logged. */
  found(error: Error): void {
    if (this.#state !== "intact") return;
    this.#state = this.recentRepairs < repairsMax ? "corrupt" : "abandoned";
    markCorrupt(this.#folder);
    this.#logger.error("store is corrupt; this node stops serving it", { path: this.#folder, reason: causeOf(error) });
  }

  repaired(): void {
    this.#state = "intact";
    this.#repairedAt = [...this.#repairedAt, this.#clock.now()].slice(-repairsMax);
  }
}

/** Omits the advice for a standalone broker, which does not apply to a node. */
function causeOf(error: Error): string {
  return isDamage(error.cause) ? causeOf(error.cause) : error.message.replace(/\. Nothing was changed\..*/s, "");
}
