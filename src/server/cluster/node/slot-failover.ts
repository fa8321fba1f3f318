import type { ShardThreads } from "../../threads/mod.ts";
import { canTakeOver, type Incarnation, type IncarnationOptions, isLive } from "./incarnation.ts";
import { type ClusterState, replicasIn } from "./membership.ts";
import { nameAt } from "./node-list.ts";
import { homeSlots } from "./slot-homes.ts";
import { timeouts } from "../../../mqtt/mesh/mod.ts";

/**
 * Moves slots for one incarnation. When a node fails, the storage nodes take over its slots (failover) and run an
 * additional shard in each, which holds the sessions until their clients reconnect to any node. When the failed node
 * returns, it gets its slots back (failback). All methods throw EtcdUnavailable and EtcdError.
 */
export class SlotFailover {
  readonly #run: Incarnation;
  readonly #options: IncarnationOptions;
  /** When this node first saw each slot without a live owner. */
  readonly #vacantSince = new Map<number, number>();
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
    // The shard replaces a local shard that has crashed, or the slot has failed back after the node started.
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
    const unused = [...state.slots.keys()].filter((slot) => this.#owns(slot, state) && !first.includes(slot));
    for (const [home, slots] of Map.groupBy(unused, (slot) => this.#readyHome(slot, state))) {
      if (home !== null) await membership.assign(slots, home, state);
    }
  }

  /** Takes over the slots of failed nodes, and returns slots to nodes that are back. */
  async reconcile(state: ClusterState, threads: ShardThreads): Promise<void> {
    this.#startedAt ??= this.#options.clock.now();
    // A node that was added but never started owns no slot yet. Gaps below the highest slot still need a shard, because
    // shards wait for a contiguous range of slots.
    const count = Math.max(...state.slots.keys(), ...this.#run.homeSlots) + 1;
    const returning: (readonly [slot: number, home: number])[] = [];
    for (let slot = 0; slot < count; slot++) {
      if (threads.isStopping) return;
      const home = this.#readyHome(slot, state);
      if (isLive(state, slot)) this.#vacantSince.delete(slot);
      if (!this.#owns(slot, state)) {
        if (home === null && this.#shouldTakeOver(slot, state)) await this.#takeOver(slot, state, threads);
      } else if (home !== null) {
        returning.push([slot, home]);
      } else if (threads.stateOf(slot) === "none" && !this.#isArriving(slot, state)) {
        threads.takeOver(slot);
      }
    }
    // Concurrently, because the home node waits for all of its slots. No failback may outlast this pass.
    const outcomes = await Promise.allSettled(returning.map(([slot, home]) => this.#failBack(slot, home, threads)));
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
  }

  #shouldTakeOver(slot: number, state: ClusterState): boolean {
    const { index, clock } = this.#options;
    if (state.homes[slot] === index) return !isLive(state, slot);
    if (!canTakeOver(this.#run.data, state, slot)) return false;
    const since = this.#vacantSince.get(slot) ?? clock.now();
    this.#vacantSince.set(slot, since);
    return (preferredTarget(slot, state) ?? index) === index || clock.now() - since >= timeouts.response;
  }

  async #takeOver(slot: number, state: ClusterState, threads: ShardThreads): Promise<void> {
    const { index, logger } = this.#options;
    const [round] = (await this.#run.membership.assign([slot], index, state)) ?? [];
    if (round === undefined) return;
    const home = state.homes[slot] ?? null;
    if (home === null) logger.info("taking over the sessions of a slot that has no home node", { slot });
    else if (home !== index)
      logger.warn("node is down; taking over its sessions", { other: nameAt(state.list, home), slot });
    this.#run.rounds.set(slot, round);
    threads.takeOver(slot);
  }

  async #failBack(slot: number, home: number, threads: ShardThreads): Promise<void> {
    const { membership, data } = this.#run;
    if (!(await threads.drain(slot))) return;
    await threads.release(slot);
    // Without a quorum, a shard can stop before its last events are committed. They must not reach the log after the
    // successor has read the store, or they would overwrite the successor's events.
    await data.forget(slot);
    const state = await membership.read();
    // This node may have been evicted in the meantime, in which case another node owns the slot.
    if (!this.#owns(slot, state) || state.homes[slot] !== home) return;
    if ((await membership.assign([slot], home, state)) === null) return;
    this.#options.logger.info("node is back; returned its sessions", { other: nameAt(state.list, home), slot });
  }

  #owns(slot: number, { slots }: ClusterState): boolean {
    return slots.get(slot)?.run === this.#run.membership.run;
  }

  /**
   * The slot's home, if that is another node which is ready and connected; otherwise null. etcd alone is not enough: it
   * still lists a node that just lost power.
   */
  #readyHome(slot: number, { homes, nodes }: ClusterState): number | null {
    const home = homes[slot] ?? null;
    return home !== null && nodes.get(home)?.isReady === true && this.#run.relay.connected.includes(home) ? home : null;
  }

  /** True if the slot's home is another node, which is starting at the same time and will soon claim the slot. */
  #isArriving(slot: number, { homes, nodes }: ClusterState): boolean {
    const home = homes[slot] ?? null;
    return home !== null && home !== this.#options.index && nodes.has(home) && this.uptime < timeouts.contact;
  }
}

/**
 * Spreads the slots of a failed node over the healthy storage nodes. Returns null if any node may take the slot: the
 * only slot of a node goes to the first node that notices the failure.
 */
export function preferredTarget(slot: number, state: Pick<ClusterState, "homes" | "nodes" | "list">): number | null {
  const home = state.homes[slot] ?? null;
  const siblings = home === null ? null : homeSlots(state.homes, home);
  if (siblings?.length === 1) return null;
  const targets = replicasIn(state).flatMap(([node, { storeFails }]) => (storeFails === true ? [] : [node]));
  return targets[(siblings?.indexOf(slot) ?? slot) % targets.length] ?? null;
}
