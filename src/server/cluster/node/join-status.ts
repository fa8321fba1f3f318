import { type Clock, pause } from "../../../foundation/base/mod.ts";
import type { ClusterStatus, ObstacleCause } from "../../shard/mod.ts";
import { EtcdClient } from "../etcd/etcd-client.ts";
import { readNodes, refusalsIn } from "./cluster-view.ts";
import { leaderOf } from "../etcd/etcd-members.ts";
import { readClusterState } from "./membership.ts";
import { pollMilliseconds } from "../poll-intervals.ts";

/** Why a node is not ready for clients. The message appears in /health, which is unauthenticated. */
export interface Obstacle {
  readonly cause: ObstacleCause;
  readonly message: string;
}

/** Tracks what a joining node is waiting for. Waits can be nested, and the innermost one is the cause. */
export class JoinSteps {
  readonly #steps = new Set<Obstacle>();

  get current(): Obstacle | null {
    return [...this.#steps].at(-1) ?? null;
  }

  /** Reports a wait until the result is disposed. */
  begin(step: Obstacle): Disposable {
    this.#steps.add(step);
    return { [Symbol.dispose]: () => void this.#steps.delete(step) };
  }
}

const starting: Obstacle = { cause: "starting", message: "this node is starting and restoring its sessions" };

/** The cluster status of a node that has not joined yet. Polls etcd until it is disposed. */
export class JoinStatus implements Disposable {
  readonly #name: string;
  readonly #steps: JoinSteps;
  #seen: Pick<ClusterStatus, "leader" | "nodes" | "refused"> = { leader: null, nodes: [], refused: [] };
  #isDisposed = false;

  /** @param client provides the etcd members that the node has discovered so far */
  constructor(
    name: string,
    steps: JoinSteps,
    { client, clock }: { readonly client: EtcdClient; readonly clock: Clock },
  ) {
    this.#name = name;
    this.#steps = steps;
    void this.#poll(client, clock);
  }

  get cluster(): ClusterStatus {
    const { cause, message } = this.#steps.current ?? starting;
    return { node: this.#name, obstacle: message, obstacleCause: cause, etcdRestarts: 0, ...this.#seen };
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
  }

  async #poll(source: EtcdClient, clock: Clock): Promise<void> {
    while (!this.#isDisposed) {
      // A separate client, so that polling does not change which member the node talks to.
      const client = new EtcdClient({ ...source.settings, clock });
      try {
        const [state, leader] = await Promise.all([readClusterState(client), leaderOf(client)]);
        // The node has no peer connections to judge reachability by.
        const nodes =
          state === null
            ? []
            : readNodes(state, -1, { connected: [...state.nodes.keys()], clockAhead: () => null, linkTo: () => null });
        this.#seen = { leader, nodes, refused: refusalsIn(state) };
      } catch {
        // The current step reports that etcd is unavailable.
        this.#seen = { leader: null, nodes: [], refused: [] };
      }
      client.close();
      await pause(clock, pollMilliseconds.idle);
    }
  }
}
