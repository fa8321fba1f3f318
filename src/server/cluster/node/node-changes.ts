import { AkasaError, errorDetail, pause } from "../../../foundation/base/mod.ts";
import {
  isLocal,
  memberPortsProblem,
  nodeName,
  parseNodeAddress,
  usesClusterCa,
} from "../../../foundation/config/mod.ts";
import type { ClusterAddresses, ClusterChange } from "../../shard/mod.ts";
import type { ManagedEtcd } from "../etcd/managed-etcd.ts";
import { leaveCheck } from "../etcd/leave-check.ts";
import { newKeyRound } from "../keys/key-round.ts";
import { readNodes } from "./cluster-view.ts";
import { type IncarnationOptions, isLive } from "./incarnation.ts";
import type { ClusterState } from "./membership.ts";
import {
  addToNodeList,
  admitWitness,
  nameAt,
  namesOf,
  type NodeList,
  removeFromNodeList,
  storageNodeNames,
} from "./node-list.ts";
import { homeSlots } from "./slot-homes.ts";
import { pollMilliseconds } from "../poll-intervals.ts";
import { timeouts } from "../../../mqtt/mesh/mod.ts";

/** Adds nodes to the cluster and removes them: `akasa cluster join` and `akasa cluster leave`. */
export class NodeChanges {
  readonly #options: IncarnationOptions;
  readonly #etcd: ManagedEtcd | null;
  readonly #latest: () => ClusterState | null;

  /**
   * @param etcd null if the cluster uses an external etcd
   * @param latest returns the cluster state from the latest reconcile pass
   */
  constructor(options: IncarnationOptions, etcd: ManagedEtcd | null, latest: () => ClusterState | null) {
    this.#options = options;
    this.#etcd = etcd;
    this.#latest = latest;
  }

  /** @throws AkasaError `usage`, `broker_unreachable` */
  async apply({ kind, node, isWitness }: ClusterChange): Promise<ClusterAddresses> {
    const { client, config, logger } = this.#options;
    const { cluster } = config;
    const address = parseNodeAddress(node);
    if (address === null) throw new AkasaError("usage", `expected a node as host or host:port, got ${node}`);
    const name = nodeName(node);
    if (kind === "join" && cluster.tls === null && !cluster.trusted_network && !isLocal({ kind: "tcp", ...address })) {
      const advice = "set cluster.tls or cluster.trusted_network on all nodes first";
      throw new AkasaError("usage", `${name} is a remote address: ${advice}`);
    }
    const changing =
      kind === "leave" ? this.#remove(name) : isWitness === true ? admitWitness(client, name) : this.#add(name);
    const { nodes } = await changing.catch((error: unknown) => {
      if (error instanceof AkasaError) throw error;
      throw new AkasaError("broker_unreachable", `failed to write the change to etcd: ${errorDetail(error)}`);
    });
    logger.info(kind === "join" ? "node added to the cluster" : "node removed from the cluster", { other: name });
    const target = kind === "leave" ? await this.#failoverTarget(nodes.findIndex((each) => each.name === name)) : null;
    // Storage nodes first: an empty node assumes that the first entries run etcd members.
    const names = [...new Set([...storageNodeNames(nodes), ...namesOf(nodes)])];
    const addresses = { nodes: names, etcd: cluster.etcd, heir: target };
    if (kind === "join" || this.#replacesKeys) return addresses;
    const advice = `block it in the firewalls of all machines${cluster.tls === null ? "" : ", or replace the cluster's CA"}`;
    return { ...addresses, warning: `${name} can still read and change the cluster's data: ${advice}` };
  }

  get #replacesKeys(): boolean {
    return this.#etcd !== null && usesClusterCa(this.#options.config);
  }

  async #add(name: string): Promise<NodeList> {
    const { client, config } = this.#options;
    const problem = this.#etcd === null ? null : memberPortsProblem([...namesOf(this.#latest()?.list ?? []), name]);
    if (problem !== null) throw new AkasaError("usage", problem);
    return addToNodeList(client, name, config.cluster.storage_nodes);
  }

  /** @throws AkasaError `usage` if no node could take over the sessions, or if etcd would lose its quorum */
  async #remove(name: string): Promise<NodeList> {
    const { client, config, index } = this.#options;
    const latest = this.#latest();
    const running = (latest === null ? [] : readNodes(latest, index, null))
      .filter(({ stores, state }) => stores && state === "running")
      .map((node) => node.name);
    const checkMajority = this.#etcd === null ? null : await leaveCheck(client, config.cluster, name);
    const check = (storing: readonly string[]): void => {
      // Exclude nodes that were just removed but are still running.
      const staying = running.filter((other) => other !== name && storing.includes(other));
      if (staying.length === 0)
        throw new AkasaError("usage", `no other storage node is running to take over from ${name}`);
      checkMajority?.(staying);
    };
    const list = await removeFromNodeList(client, name, check, this.#replacesKeys ? [newKeyRound()] : []);
    await this.#etcd?.removeLeft().catch(() => {
      // The reconcile loop retries.
    });
    return list;
  }

  /** Waits until other nodes have taken over the slots of a removed node, and returns the first slot's new owner. */
  async #failoverTarget(removed: number): Promise<string | null> {
    const { clock, index, isStopping } = this.#options;
    const until = clock.now() + timeouts.failover;
    while (removed !== index && !isStopping() && clock.now() < until) {
      const state = this.#latest();
      const slots = state === null ? [] : homeSlots(state.homes, removed).filter((slot) => state.slots.has(slot));
      // The node never joined.
      if (state !== null && slots.length === 0 && !state.nodes.has(removed)) return null;
      const owners = slots.map(
        (slot) => (state !== null && isLive(state, slot) ? state.slots.get(slot)?.node : undefined) ?? removed,
      );
      const [owner] = owners;
      if (state !== null && owner !== undefined && !owners.includes(removed)) return nameAt(state.list, owner);
      await pause(clock, pollMilliseconds.normal);
    }
    return null;
  }
}
