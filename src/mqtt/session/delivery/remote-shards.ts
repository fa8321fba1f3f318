import type { RemoteRoute, Route, CrossShardGroup, Topic } from "../../router/mod.ts";
import type { HeldMessage, Publication } from "../../../storage/store/mod.ts";

/** The routing state of a shared subscription message that is forwarded between shards. */
export interface GroupProgress {
  /**
   * * `online`: for a connected member.
   * * `offline`: for the receiver's backlog, because no member is connected.
   * * `moved`: from the backlog of the shard {@link from}.
   */
  kind: "online" | "offline" | "moved";
  /** Index of the chosen member among the connected members of the target shard; -1 lets that shard choose. */
  position: number;
  /** Shards whose connected members could not take the message. */
  tried: number[];
  /** At QoS 0, the completed rounds over all shards. Otherwise the shards that had no connected member. */
  rounds: number;
  readonly from?: number;
  /** The arrival number of a moved job without a {@link position}, on the shard {@link from}. */
  readonly arrival?: number | undefined;
  /** True on the shard where the message is being published, before it is stored. */
  readonly isNew?: boolean;
}

/** The dispatcher's interface to the broker's other shards. Not used with a single shard. */
export interface RemoteShards {
  /** This shard's number. */
  readonly shard: number;
  /** Forwards the message to other shards for delivery to their subscribers. */
  forward(publication: Publication, route: RemoteRoute): void;
  /**
   * Forwards a client event to the shard that runs the flows. Returns true if the event also reaches this shard's flows
   * that way; otherwise the caller delivers it to them.
   */
  forwardEvent(event: Publication, route: Route): boolean;
  /** Forwards the message to another shard for delivery to a member of the group. */
  handOn(publication: Publication, shard: number, group: CrossShardGroup, progress: GroupProgress): void;
  /**
   * Replicates a retained message or deletion to all other shards, which also deliver it. Existing subscribers there
   * receive it as a live message, and later subscribers as a retained message.
   * @param previous the retained message that the publication has replaced
   */
  retained(publication: Publication, topic: Topic, previous: HeldMessage | null): void;
}
