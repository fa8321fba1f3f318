import { unpredictableRandom } from "../../../foundation/base/mod.ts";
import { RestartBackoff } from "../../../foundation/async/mod.ts";
import type { IncarnationOptions } from "./incarnation.ts";
import type { ClusterState } from "./membership.ts";
import { hasFailoverTarget } from "./unready-reason.ts";

/**
 * Backoff before a node rejoins after repeated write failures on a disk that has free space. Each failure disconnects
 * the node's clients.
 */
const backoffLimits = { quietMilliseconds: 3_600_000, pauseMillisecondsMin: 60_000, pauseMillisecondsMax: 900_000 };

/** Decides when a node with a failing disk gives up its sessions, and when it may rejoin. */
export class DiskHealth {
  /** The node must not rejoin before this time. */
  backoffUntil: number = -Infinity;
  readonly #options: Pick<IncarnationOptions, "clock" | "config" | "index">;
  readonly #backoff: RestartBackoff;
  /** When disk writes started to fail; null while they succeed. */
  #failingSince: number | null = null;

  constructor(options: Pick<IncarnationOptions, "clock" | "config" | "index">) {
    this.#options = options;
    this.#backoff = new RestartBackoff(options.clock, { ...backoffLimits, random: unpredictableRandom() });
  }

  /**
   * Returns true, and starts the backoff, if disk writes have failed for a lease duration and another node can take
   * over. On this node, the sessions would get no messages until the disk recovers.
   */
  shouldStepDown({ diskFails }: { readonly diskFails: boolean }, state: ClusterState): boolean {
    const { clock, config, index } = this.#options;
    this.#failingSince = diskFails ? (this.#failingSince ?? clock.now()) : null;
    if (this.#failingSince === null || clock.now() - this.#failingSince < config.cluster.lease_seconds * 1000)
      return false;
    if (!hasFailoverTarget(state, index)) return false;
    this.#failingSince = null;
    this.backoffUntil = clock.now() + this.#backoff.next();
    return true;
  }
}
