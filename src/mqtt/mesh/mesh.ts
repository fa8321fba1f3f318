import type { TopicFilter } from "../../foundation/protocol/mod.ts";
import type { Calls } from "./calls.ts";
import type { LimitUpdates } from "./limit-updates.ts";
import type { OwnInterest, Subscriber } from "../router/mod.ts";
import type { ForwardedMessage } from "../../storage/store/mod.ts";
import type { RemoteShards, SessionClaims } from "../session/mod.ts";
import type { deliverLeft } from "./handoff/deliver-left.ts";

/**
 * A shard's connection to the other shards of the broker. All communication between shards goes through the mesh.
 * Shards can be threads of one process or run on different machines, so the mesh must not depend on shared memory or a
 * common clock.
 *
 * Everything from one turn is collected and sent at its end, as one batch for each receiving shard.
 */
export interface Mesh extends OwnInterest, RemoteShards, SessionClaims {
  /** This shard's number. */
  readonly shard: number;
  /** Upper bound (exclusive) of the slots in use, which can grow; null if it is the shard count at startup. */
  readonly indexCount: number | null;
  /** Announces that this shard has its first subscription to the filter. */
  announce(filter: TopicFilter): void;
  /** Announces that this shard no longer has subscriptions to the filter. */
  withdraw(filter: TopicFilter): void;
  /** Requests to and from other shards. */
  readonly calls: Calls;
  /** Starts applying committed changes of retained messages. Call directly after the restore; resolves once current. */
  followRetained(): Promise<void>;
  /**
   * Resolves when this shard knows the subscriptions of the other shards, and they have recorded which sessions of its
   * crashed predecessor they keep. Await it before calling {@link ready} and before accepting clients.
   */
  met(): Promise<void>;
  /**
   * Announces that this shard has restored its slot and can receive messages.
   * @param left entries that were in transit when the process ended, and had to wait for the other shards
   */
  ready(left: readonly ForwardedMessage[]): void;
  /** See {@link deliverLeft}. */
  readonly deliverLeft: typeof deliverLeft;
  /** Continues a handoff to this slot after a crash. Returns the subscriber that stands in for the session. */
  resumeHandoff(request: ForwardedMessage): Subscriber;
  /** Returns false while outgoing handoffs are in progress, whose clients would have to wait if this shard stopped. */
  drain(): boolean;
  /** Per-shard values that count toward broker-wide limits. */
  readonly limitUpdates: LimitUpdates;
  /** Sends the collected batches. Has to be called at the end of each turn, and before output that is sent earlier. */
  endTurn(): void;
  /** Does periodic work. Has to be called about ten times a second, unless {@link isIdle} is true. */
  onTick(): void;
  /** True if {@link onTick} has nothing to do. Never true in a cluster, where ticks are heartbeats. */
  readonly isIdle: boolean;
}
