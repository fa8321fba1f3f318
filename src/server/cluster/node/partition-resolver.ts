import type { Incarnation, IncarnationOptions } from "./incarnation.ts";
import type { ClusterState } from "./membership.ts";
import { nameAt } from "./node-list.ts";
import { shouldEvict } from "./partition.ts";
import { timeouts } from "../../../mqtt/mesh/mod.ts";

/** Lease durations after which a silent peer counts as unreachable even if it is busy. */
const busyLeasesMax = 10;

/** Publishes which peers are unreachable, and evicts those that lose against this node; see {@link shouldEvict}. */
export class PartitionResolver {
  readonly #options: IncarnationOptions;
  /** When this node last published its list of unreachable peers. */
  #publishedAt = 0;

  constructor(options: IncarnationOptions) {
    this.#options = options;
  }

  /** @throws EtcdUnavailable, EtcdError */
  async resolve({ relay, membership, data }: Incarnation, state: ClusterState): Promise<void> {
    const { index, config, clock, logger } = this.#options;
    const leaseMilliseconds = config.cluster.lease_seconds * 1000;
    const overdue = relay.silent(leaseMilliseconds * busyLeasesMax);
    // Silence does not indicate a partition while either side is too busy to serve the link.
    const silent = relay
      .silent(leaseMilliseconds + timeouts.response)
      .filter((node) => overdue.includes(node) || !(state.busy.has(node) || state.busy.has(index)));
    const unreached = silent.filter((node) => state.nodes.get(node)?.isReady === true).toSorted((a, b) => a - b);
    const published = state.nodes.get(index);
    const storeFails = data.diskFails;
    if (unreached.join() !== published?.unreached.join() || storeFails !== (published.storeFails === true)) {
      await membership.publishStatus({ isReady: true, unreached, storeFails });
      this.#publishedAt = clock.now();
      return;
    }
    // Give the other nodes time to publish their unreachable peers too.
    if (clock.now() - this.#publishedAt < timeouts.response) return;
    for (const node of unreached) {
      const entry = state.nodes.get(node);
      if (entry === undefined || !shouldEvict(node, index, state.nodes)) continue;
      logger.error("peer is running but unreachable; evicting it", { other: nameAt(state.list, node) });
      await membership.evict(entry);
    }
  }
}
