import type { ShardThreads } from "../../threads/mod.ts";
import { leaderOf } from "../etcd/etcd-members.ts";
import type { ManagedEtcd } from "../etcd/managed-etcd.ts";
import type { Incarnation, IncarnationOptions } from "./incarnation.ts";

/** Interval between two refreshes while etcd has a leader. */
const refreshMilliseconds = 5000;

/** Refreshes the facts that are too expensive for each reconcile pass: clients, etcd leader and members. */
export class StatusRefresh {
  /** Name of etcd's leader; null if it is unknown, which forces a refresh. */
  leader: string | null = null;
  /** Number of connected clients at the last refresh. */
  clients = 0;
  readonly #options: Pick<IncarnationOptions, "client" | "clock">;
  readonly #etcd: ManagedEtcd | null;
  #refreshedAt = -Infinity;

  /** @param etcd null if the cluster uses an external etcd */
  constructor(options: Pick<IncarnationOptions, "client" | "clock">, etcd: ManagedEtcd | null) {
    this.#options = options;
    this.#etcd = etcd;
  }

  /** Does nothing unless a refresh is due. @throws EtcdUnavailable, EtcdError */
  async refresh(
    { membership, data }: Incarnation,
    threads: ShardThreads,
    { isCoordinator }: { readonly isCoordinator: boolean },
  ): Promise<void> {
    const { client, clock } = this.#options;
    if (this.leader !== null && clock.now() - this.#refreshedAt < refreshMilliseconds) return;
    this.#refreshedAt = clock.now();
    // Not awaited: a hung shard must not block the reconcile loop.
    void threads.readCounters().then(({ statistics }) => {
      this.clients = statistics.clients;
    });
    this.leader = await leaderOf(client).catch(() => null);
    await this.#etcd?.follow();
    if (isCoordinator) await this.#etcd?.removeLeft();
    // Storage nodes report through their LogRetention.
    if (data.kind === "serving") await membership.note({ flushed: 0, behind: 0, clients: this.clients });
  }
}
