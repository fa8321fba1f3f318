import type { TopicFilter, TopicName } from "../protocol/mod.ts";
import type { Calls } from "./calls.ts";
import type { LimitUpdates } from "./limit-updates.ts";
import type { OwnInterest } from "../router/mod.ts";
import type { ForwardedMessage } from "../store/mod.ts";
import type { RemoteShards, SessionClaims } from "../session/mod.ts";

/**
 * A shard's connection to the other shards of the broker. All communication between shards goes through it, so that
 * shards can be threads of one process or, later, processes on several machines. It must therefore not depend on shared
 * memory or a common clock.
 *
 * Everything from one turn is collected and sent at its end, as one batch for each receiving shard.
 */
export interface Mesh extends OwnInterest, RemoteShards, SessionClaims {
  /** This shard's number. */
  readonly shard: number;
  /** Indexes of shards are below this number, which grows; null: there are as many as the broker was started with. */
  readonly indexCount: number | null;
  /** Tells the others that this shard has its first subscription to the filter. */
  announce(filter: TopicFilter): void;
  /** Tells the others that this shard has no subscriptions to the filter any more. */
  withdraw(filter: TopicFilter): void;
  /** Questions to and from other shards. */
  readonly calls: Calls;
  /** True if another shard has reported a change of the topic's retained message, which then overrides the store. */
  hasRetained(topic: TopicName): boolean;
  /** This shard has recorded a deletion of the topic's retained message. Others may already have a new one. */
  clearedRetained(topic: TopicName): void;
  /**
   * Resolves when this shard knows the subscriptions of the others, and those have recorded which sessions of its
   * crashed predecessor they keep. To be awaited before {@link ready}, and before clients come.
   */
  met(): Promise<void>;
  /**
   * This shard has restored everything that belongs to its place, and can receive messages from others.
   * @param left what was in transit when the process ended, and has waited for the other shards
   */
  ready(left: readonly ForwardedMessage[]): void;
  /**
   * This shard is to end in a moment: for a second it begins no move of a stored session. False until all moves from
   * here are over: if the new shard of a session died too, nobody would have its messages.
   */
  windUp(): boolean;
  /** Numbers that all shards tell each other. */
  readonly limitUpdates: LimitUpdates;
  /** Sends the collected batches. Has to be called at the end of each turn, and before output that is sent earlier. */
  endTurn(): void;
  /** Does periodic work. Has to be called about ten times a second. */
  onTick(): void;
}
