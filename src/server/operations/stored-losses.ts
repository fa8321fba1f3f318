// Keeps a slot's losses through a restart and a failover, so that only an operator or a quiet day ends their problems.
// Each entry is a record of the broker, which the next shard with that slot adds to its table.
import { recordTopicOf } from "../../foundation/protocol/mod.ts";
import type { Loss } from "../../mqtt/session/mod.ts";
import { retainState, type StateHolder } from "./state-messages.ts";

/** The slot of a shard, and the current number of slots. */
export interface SlotOfShard {
  readonly own: number;
  readonly count: () => number;
}

const recordName = /^loss-(\d+)-/;

/** The records of one shard's losses. */
export class StoredLosses {
  readonly #shard: StateHolder;
  readonly #slot: SlotOfShard;
  /** The records whose losses are in the table or were cleared. */
  readonly #known = new Set<string>();

  constructor(shard: StateHolder, slot: SlotOfShard) {
    this.#shard = shard;
    this.#slot = slot;
  }

  /** Adds the losses of the slot's earlier shards to the table. The first slot also takes over removed slots. */
  restore(): void {
    const { statistics, dependencies } = this.#shard.context;
    const { own, count } = this.#slot;
    for (const [name, text] of dependencies.retained.records) {
      const slot = Number(recordName.exec(name)?.[1]);
      if (this.#known.has(name) || !(slot === own || (own === 0 && slot >= count()))) continue;
      this.#known.add(name);
      statistics.losses.restore(JSON.parse(text) as Loss);
    }
  }

  /**
   * Makes the records equal to these losses. Call {@link restore} first.
   * @param changes `entries` writes nothing unless a record is added or deleted
   */
  save(losses: readonly Loss[], changes: "entries" | "all"): void {
    const { retained, journal } = this.#shard.context.dependencies;
    if (!journal.canCommit) return;
    const current = new Map(losses.map((loss) => [`loss-${this.#slot.own}-${loss.id}`, loss]));
    const texts = new Map<string, string>();
    for (const name of this.#known) {
      if (!retained.records.has(name)) this.#known.delete(name);
      else if (!current.has(name)) texts.set(name, "");
    }
    for (const [name, loss] of current) {
      const text = JSON.stringify(loss);
      if (text !== retained.records.get(name)) texts.set(name, text);
    }
    if (![...texts].some(([name, text]) => changes === "all" || text === "" || !retained.records.has(name))) return;
    void this.#shard.act(null, () => {
      journal.begin();
      for (const [name, text] of texts) {
        this.#known.add(name);
        // A continuous loss changes its count every second, and an fsync for each change would wear an SD card.
        retainState(this.#shard, recordTopicOf(name), text, text !== "" && retained.records.has(name) ? 0 : 1);
      }
      return null;
    });
  }
}
