import type { Incarnation, IncarnationOptions } from "./incarnation.ts";
import type { ClusterState } from "./membership.ts";
import { nameAt } from "./node-list.ts";
import { forgetRefusal } from "./refusal.ts";

/** Clock skew above which a warning is logged. */
const skewWarningMilliseconds = 1000;

/** Logs the problems of other machines, each once: clock skew and failures to join. */
export class PeerWarnings {
  readonly #options: IncarnationOptions;
  /** Peers whose clock skew has been logged. */
  readonly #skewed = new Set<number>();
  /** Revision of the latest join failure that was logged. Initially the revision at which this node joined. */
  #loggedRevision = 0;
  /** The current incarnation, with the etcd revision of its first check. */
  #joined: { readonly run: Incarnation; readonly revision: number } | null = null;

  constructor(options: IncarnationOptions) {
    this.#options = options;
  }

  /** @throws EtcdUnavailable, EtcdError */
  async check(run: Incarnation, state: ClusterState): Promise<void> {
    this.#compareClocks(run, state);
    await this.#logJoinFailures(run, state);
  }

  /** Skew matters because sessions and messages expire by the clock of the node that owns them. */
  #compareClocks({ relay }: Incarnation, { nodes, list }: ClusterState): void {
    for (const node of nodes.keys()) {
      const ahead = relay.clockAhead(node) ?? 0;
      if (Math.abs(ahead) <= skewWarningMilliseconds) {
        this.#skewed.delete(node);
      } else if (!this.#skewed.has(node)) {
        this.#skewed.add(node);
        const fields = { other: nameAt(list, node), secondsAhead: Math.round(ahead / 100) / 10 };
        this.#options.logger.warn("clock skew detected; synchronize the clocks with NTP", fields);
      }
    }
  }

  async #logJoinFailures(run: Incarnation, state: ClusterState): Promise<void> {
    const { client, name: own, about, logger } = this.#options;
    if (this.#joined?.run !== run) this.#joined = { run, revision: state.revision };
    const joinedAt = this.#joined.revision;
    const logged = this.#loggedRevision || run.enteredAt;
    this.#loggedRevision = Math.max(logged, ...state.refusals.map(({ revision }) => revision));
    for (const { name, host, reason, revision } of state.refusals) {
      if (revision > logged) logger.warn("another node failed to join the cluster", { other: name, host, reason });
      // Delete this node's own report from before it joined. A later report comes from a clone with the same names.
      if (name === own && host === about.host && revision <= joinedAt) await forgetRefusal(client, { name, host });
    }
  }
}
