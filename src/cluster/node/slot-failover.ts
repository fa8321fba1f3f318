import type { ShardThreads } from "../../threads/mod.ts";
import { canTakeOver, type Incarnation, type IncarnationOptions } from "./incarnation.ts";
import type { ClusterState } from "./membership.ts";
import { nameAt } from "./node-list.ts";

/** How long a node that starts at the same time gets to claim its slot before this node runs a shard for the slot. */
const arrivalMilliseconds = 5000;

/**
 * Moves slots for one incarnation. When a node fails, another node takes over its slot (failover) and runs an
 * additional shard there, which holds the sessions until their clients reconnect to any node. When the failed node
 * returns, it gets its slot back (failback). All methods throw EtcdUnavailable and EtcdError.
 */
export class SlotFailover {
  readonly #run: Incarnation;
  readonly #options: IncarnationOptions;
  /** Time of the first reconcile pass, which follows the start of the shards. */
  #startedAt: number | null = null;

  constructor(run: Incarnation, options: IncarnationOptions) {
    this.#run = run;
    this.#options = options;
  }

  /** Milliseconds since the shards started. */
  get uptime(): number {
    return this.#startedAt === null ? 0 : this.#options.clock.now() - this.#startedAt;
  }

  /** Returns a unique round for the next shard in a slot. @throws Error if another node owns the slot */
  async nextRound(slot: number): Promise<number> {
    const { membership, rounds } = this.#run;
    const assigned = rounds.get(slot);
    rounds.delete(slot);
    if (assigned !== undefined) return assigned;
    // The shard replaces a local shard that has crashed.
    const state = await membership.read();
    this.#run.meet(state);
    const [round] =
      (this.#owns(slot, state) ? await membership.assign([slot], this.#options.index, state) : null) ?? [];
    if (round === undefined) throw new Error(`slot ${slot} was assigned to another node`);
    return round;
  }

  /** While the local shards start, returns unused slots to their home nodes, so that all nodes can start together. */
  async returnUnused(state: ClusterState): Promise<void> {
    const { first, membership } = this.#run;
    for (const slot of state.slots.keys()) {
      if (!this.#owns(slot, state) || first.includes(slot)) continue;
      if (this.#canReturn(slot, state)) await membership.assign([slot], slot, state);
    }
  }

  /** Takes over the slots of failed nodes, and returns slots to nodes that are back. */
  async reconcile(state: ClusterState, threads: ShardThreads): Promise<void> {
    const { index, clock, logger } = this.#options;
    const { membership, data, rounds } = this.#run;
    this.#startedAt ??= clock.now();
    // A node that was added but never started has no slot yet. Gaps below the highest slot still need a shard, because
    // shards wait for a contiguous range of slots.
    const count = Math.max(...state.slots.keys()) + 1;
    for (let slot = 0; slot < count && !threads.isStopping; slot++) {
      const isOwn = this.#owns(slot, state);
      const isHomeReady = slot !== index && this.#canReturn(slot, state);
      if (!isOwn && !isHomeReady && canTakeOver(data, state, slot)) {
        const [round] = (await membership.assign([slot], index, state)) ?? [];
        if (round === undefined) continue;
        logger.warn("node is down; taking over its sessions", { other: nameAt(state.list, slot) });
        rounds.set(slot, round);
        threads.takeOver(slot);
      } else if (isOwn && isHomeReady) {
        if (await threads.drain(slot)) await this.#failBack(slot, threads);
      } else if (isOwn && threads.stateOf(slot) === "none" && !this.#isArriving(slot, state)) {
        threads.takeOver(slot);
      }
    }
  }

  async #failBack(slot: number, threads: ShardThreads): Promise<void> {
    const { membership, data } = this.#run;
    await threads.release(slot);
    // Without a quorum, a shard can stop before its last events are committed. They must not reach the log after the
    // successor has read the store, or they would overwrite the successor's events.
    await data.forget(slot);
    const state = await membership.read();
    // This node may have been evicted in the meantime, in which case another node owns the slot.
    if (!this.#owns(slot, state) || (await membership.assign([slot], slot, state)) === null) return;
    this.#options.logger.info("node is back; returned its sessions", { other: nameAt(state.list, slot) });
  }

  #owns(slot: number, { slots }: ClusterState): boolean {
    return slots.get(slot)?.run === this.#run.membership.run;
  }

  /** True if a node is ready and connected. etcd alone is not enough: it still lists a node that just lost power. */
  #canReturn(node: number, { nodes }: ClusterState): boolean {
    return nodes.get(node)?.isReady === true && this.#run.relay.connected.includes(node);
  }

  /** True if a node is starting at the same time as this node and will soon claim its slot. */
  #isArriving(node: number, { nodes }: ClusterState): boolean {
    return nodes.has(node) && this.uptime < arrivalMilliseconds;
  }
}
