import type { TopicName } from "../../../foundation/protocol/mod.ts";
import type { Publication, RetainedStore } from "../../../storage/store/mod.ts";

/** The smallest difference between two versions: about a microsecond, and exact in a double. */
const versionStep = 2 ** -10;

/**
 * Orders the changes of retained messages that are not stored, and so have no commit order (last writer wins).
 *
 * A version is a hybrid logical timestamp: the time of the change, but later than every version that the shard has
 * seen. A deletion leaves a tombstone for as long as an earlier change may be in flight.
 */
export class ClockOrder {
  readonly #retained: RetainedStore;
  readonly #time: () => number;
  readonly #versions = new WeakMap<Publication, number>();
  readonly #tombstones = new Map<TopicName, number>();
  #latest = 0;

  /** @param time milliseconds on a clock that all shards share as closely as possible */
  constructor(retained: RetainedStore, time: () => number) {
    this.#retained = retained;
    this.#time = time;
  }

  /** The latest version that this shard has created or seen. */
  get latest(): number {
    return this.#latest;
  }

  /** The versions of recent deletions, by topic. */
  get tombstones(): ReadonlyMap<TopicName, number> {
    return this.#tombstones;
  }

  /** Returns the version of a local change, which is already in memory. */
  changed(change: Publication): number {
    this.#latest = Math.max(this.#latest + versionStep, this.#time());
    if (change.isEmpty) this.#tombstones.set(change.topic.name, this.#latest);
    else this.#versions.set(change.keep(), this.#latest);
    return this.#latest;
  }

  /** Makes all further local changes later than `version`. */
  saw(version: number): void {
    this.#latest = Math.max(this.#latest, version);
  }

  /**
   * Applies another shard's change, unless a later change exists.
   * @param arrival `replayed` if subscribers do not receive the change, for example on a shard that joined later
   */
  apply(change: Publication, version: number, arrival: "live" | "replayed"): void {
    this.saw(version);
    const topic = change.topic.name;
    const current = this.#retained.get(topic);
    if (version <= (this.#tombstones.get(topic) ?? 0)) return;
    if (current !== null && !this.#replaces(change, version, current)) return;
    if (change.isEmpty) {
      this.#retained.delete(topic);
      this.#tombstones.set(topic, version);
      return;
    }
    const kept = change.keep();
    this.#versions.set(kept, version);
    this.#retained.adopt(kept, arrival === "live");
  }

  /** Two shards can create the same version. The smaller payload then wins, so a deletion always does. */
  #replaces(change: Publication, version: number, current: Publication): boolean {
    const difference = version - this.versionOf(current);
    if (difference !== 0) return difference > 0;
    const order = Buffer.compare(change.payload, current.payload);
    return order === 0 ? change.publisherId < current.publisherId : order < 0;
  }

  /** Returns 0 for a message that this class does not order. */
  versionOf(message: Publication): number {
    return this.#versions.get(message) ?? 0;
  }

  /** Drops the tombstones up to a version that every shard has reached, so that no earlier change is in flight. */
  forget(version: number): void {
    for (const [topic, deleted] of this.#tombstones) if (deleted <= version) this.#tombstones.delete(topic);
  }
}
