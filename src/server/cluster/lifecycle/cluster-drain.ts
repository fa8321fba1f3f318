// Closes the listeners of this node, waits for load balancers to notice, and moves the clients at a limited rate.
import { AkasaError, type Clock, type Logger, pause } from "../../../foundation/base/mod.ts";
import type { ClusterConfig } from "../../../foundation/config/mod.ts";
import type { DrainChange, DrainProgress, DrainStatus, DrainStep, LinkStatus } from "../../shard/mod.ts";
import type { ClusterState, NodeEntry } from "../node/membership.ts";
import { timeouts } from "../../../mqtt/mesh/mod.ts";
import { pollMilliseconds } from "../poll-intervals.ts";

/** A local shard. Rejects if the shard has exited. */
export type DrainableShard = (step: DrainStep | null) => Promise<DrainProgress>;

/** Options of a {@link ClusterDrain}. */
export interface ClusterDrainOptions {
  readonly settings: Pick<
    ClusterConfig,
    "drain_delay_seconds" | "drain_clients_per_second" | "drain_timeout_seconds" | "drain_will_delay_seconds"
  >;
  /** Returns the running shards by their numbers. */
  readonly shards: () => ReadonlyMap<number, DrainableShard>;
  /** Returns the nodes to which clients can move now. */
  readonly targets: () => readonly Pick<NodeEntry, "clientAddresses">[];
  /** Returns the state of the link to each node; null where there is no link. Default: no links. */
  readonly links?: () => readonly (LinkStatus | null)[];
  /** Rejects if the cluster needs this node for its quorum. Default: no check. */
  readonly checkMayStop?: () => Promise<void> | undefined;
  /** Called when {@link ClusterDrain.isDraining} has changed, or a drain has been refused. */
  readonly onChanged: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * `serving`: clients are accepted. `draining`: lasts until it is cancelled, also after the last client has left.
 * `stopping`: the drain before a shutdown, which ends by `deadline`. `stopped`: that drain has ended.
 */
type DrainState =
  | { readonly kind: "serving" | "stopped" }
  | { readonly kind: "draining"; readonly clientsPerSecond: number }
  | { readonly kind: "stopping"; readonly clientsPerSecond: number; readonly deadline: number };

/**
 * How long a stopping node waits for disconnected clients that have a will. Clients that reconnect later wait for the
 * failover, and the slot's new owner holds their wills.
 */
const lingerMilliseconds = 2000;

/** A stopping node waits while a working link has more in transit, because closing the link would lose it. */
const pendingBytesMax = 512 * 1024;

/** The other nodes that can take clients. */
export function drainTargets(
  { nodes, list }: Pick<ClusterState, "nodes" | "list">,
  connected: readonly number[],
): NodeEntry[] {
  return connected.flatMap((node) => {
    const entry = nodes.get(node);
    return entry?.isReady === true && entry.isDraining !== true && list[node]?.hasLeft === false ? [entry] : [];
  });
}

/** The drain of one node, over all of its shards. */
export class ClusterDrain {
  readonly #options: ClusterDrainOptions;
  #state: DrainState = { kind: "serving" };
  /** Quorum checks in progress. */
  #checks = 0;
  /** The latest response of each shard. */
  #progress = new Map<number, DrainProgress>();
  /** Clients that the rate allows to disconnect, including a fraction that is carried over to the next step. */
  #credit = 0;
  #steppedAt = 0;
  /** No client is disconnected before this time, because a load balancer would send it back to this node. */
  #movesAt = 0;
  #movedAt = -Infinity;
  /** Resolves when the steps have ended. */
  #loop: Promise<void> | null = null;

  constructor(options: ClusterDrainOptions) {
    this.#options = options;
  }

  get isDraining(): boolean {
    return this.#state.kind !== "serving";
  }

  /** True from the start of the quorum check, so that other nodes do not count on this node meanwhile. */
  get isRequested(): boolean {
    return this.#checks > 0 || this.isDraining;
  }

  /** @throws AkasaError `usage` if no other node can take the clients, the quorum needs this node, or it is stopping */
  async change(change: DrainChange): Promise<DrainStatus> {
    const { settings, targets, checkMayStop, onChanged, clock, logger } = this.#options;
    const isChecked = change.kind === "start" && change.force !== true && !this.isDraining && targets().length > 0;
    if (isChecked && checkMayStop !== undefined) {
      this.#checks++;
      try {
        await checkMayStop();
      } catch (error) {
        onChanged();
        throw error;
      } finally {
        this.#checks--;
      }
    }
    const state = this.#state;
    const isEnding = state.kind === "stopping" || state.kind === "stopped";
    if (isEnding && (change.kind === "start" || change.kind === "cancel")) {
      throw new AkasaError("usage", "this node is shutting down");
    }
    if (change.kind === "start") {
      if (targets().length === 0) throw new AkasaError("usage", "no other node is ready to take the clients");
      const { clientsPerSecond = settings.drain_clients_per_second } = change;
      logger.info("draining; moving clients to other nodes", { clientsPerSecond });
      await this.#enter({ kind: "draining", clientsPerSecond });
    } else if (change.kind === "cancel" && state.kind === "draining") {
      logger.info("drain cancelled; accepting clients");
      await this.#enter({ kind: "serving" });
    } else if (change.kind === "shutdown") {
      const clientsPerSecond = state.kind === "draining" ? state.clientsPerSecond : settings.drain_clients_per_second;
      const deadline = clock.now() + settings.drain_timeout_seconds * 1000;
      if (settings.drain_timeout_seconds === 0) this.close();
      else if (!isEnding) await this.#enter({ kind: "stopping", clientsPerSecond, deadline });
      await this.#loop;
    }
    return this.#status;
  }

  /** Ends the drain because the node stops. */
  close(): void {
    this.#state = { kind: "stopped" };
  }

  get #status(): DrainStatus {
    const state = this.#state;
    return {
      isDraining: this.isDraining,
      clientsPerSecond: "clientsPerSecond" in state ? state.clientsPerSecond : null,
      remainingClients: this.isDraining ? this.#total("remaining") : 0,
    };
  }

  /** Resolves when the shards have applied the new state. */
  async #enter(state: DrainState): Promise<void> {
    const { clock, settings } = this.#options;
    if (!this.isDraining) this.#movesAt = clock.now() + settings.drain_delay_seconds * 1000;
    if (state.kind === "stopping") this.#movesAt = Math.min(this.#movesAt, (clock.now() + state.deadline) / 2);
    this.#state = state;
    this.#options.onChanged();
    await this.#callShards(() => 0);
    if (this.#loop !== null) return;
    this.#credit = 0;
    this.#steppedAt = this.#options.clock.now();
    this.#loop = this.#run().finally(() => {
      this.#loop = null;
    });
  }

  async #run(): Promise<void> {
    const { clock } = this.#options;
    while ("clientsPerSecond" in this.#state) {
      if (this.#state.kind === "stopping" && this.#mayStop(this.#state.deadline)) return this.close();
      await pause(clock, pollMilliseconds.short);
      await this.#step();
    }
    return undefined;
  }

  #mayStop(deadline: number): boolean {
    const { targets, links = () => [], clock } = this.#options;
    // When all nodes are stopping, clients have nowhere to go.
    if (this.#steppedAt >= deadline || targets().length === 0) return true;
    for (const link of links())
      if (link !== null && link.state !== "stalled" && link.pendingBytes > pendingBytesMax) return false;
    const isAwaiting = this.#total("heldWills") > 0 && clock.now() - this.#movedAt < lingerMilliseconds;
    return this.#total("remaining") === 0 && !isAwaiting;
  }

  async #step(): Promise<void> {
    const { clock, targets, logger } = this.#options;
    const state = this.#state;
    if (!("clientsPerSecond" in state)) return;
    const now = clock.now();
    // After a stall, the rate does not catch up in a burst.
    const elapsed = Math.min(now - this.#steppedAt, timeouts.response);
    this.#steppedAt = now;
    const remaining = this.#total("remaining");
    const timeLeft = state.kind === "stopping" ? Math.max(state.deadline - now, 0) : Infinity;
    const needed = (remaining * elapsed) / (timeLeft + elapsed || 1);
    if (now <= this.#movesAt || remaining === 0 || targets().length === 0) this.#credit = 0;
    else this.#credit += Math.max((state.clientsPerSecond * elapsed) / 1000, needed);
    let budget = Math.floor(this.#credit);
    this.#credit -= budget;
    await this.#callShards((shard) => {
      if (timeLeft === 0) return Infinity;
      const share = Math.min(budget, this.#progress.get(shard)?.remaining ?? 0);
      budget -= share;
      return share;
    });
    if (this.#total("moved") === 0) return;
    this.#movedAt = clock.now();
    if (this.#total("remaining") === 0) logger.info("drain complete; no clients are connected");
  }

  /** Also reaches shards that have started since the previous call. */
  async #callShards(clientsOf: (shard: number) => number): Promise<void> {
    const { shards, targets, settings, clock } = this.#options;
    const addresses = targets().flatMap(({ clientAddresses = {} }) => Object.entries(clientAddresses));
    const byListener = Array.from(
      Map.groupBy(addresses, ([listener]) => listener),
      ([listener, entries]) => [listener, entries.map(([, address]) => address)] as const,
    );
    const common = {
      references: Object.fromEntries(byListener),
      willDelayMilliseconds: settings.drain_will_delay_seconds * 1000,
    };
    const progress = new Map<number, DrainProgress>();
    const calls = Array.from(shards(), async ([shard, call]) => {
      progress.set(shard, await call(this.isDraining ? { ...common, clients: clientsOf(shard) } : null));
    });
    const late = Promise.withResolvers<void>();
    const timer = clock.after(timeouts.response, late.resolve);
    await Promise.race([Promise.allSettled(calls), late.promise]);
    timer.cancel();
    // A slow shard still has its clients, or is assumed to have one, until it responds or exits.
    for (const shard of shards().keys()) {
      if (progress.has(shard)) continue;
      progress.set(shard, { remaining: 1, heldWills: 0, ...this.#progress.get(shard), moved: 0 });
    }
    this.#progress = new Map(progress);
  }

  #total(field: keyof DrainProgress): number {
    return [...this.#progress.values()].reduce((sum, progress) => sum + progress[field], 0);
  }
}
