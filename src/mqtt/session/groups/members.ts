// Decides whether a member of a shared group can take a message, and whether any member ever can.
import type { CrossShardGroup, SharedChoice, SharedGroup, Subscription } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { Receiver } from "../delivery/receiver.ts";
import { Session } from "../session.ts";

/** The members of a group on this shard, and on all shards. Each is null if there are none. */
export interface GroupView {
  readonly local: SharedGroup | null;
  readonly crossShard: CrossShardGroup | null;
}

/** Gives the message to a member. */
export function deliverTo(member: Subscription, publication: Publication): void {
  (member.subscriber as Receiver).deliver(publication, member, publication.retain && member.retainAsPublished);
  if (member.subscriber instanceof Session) member.subscriber.tookJob();
}

/**
 * Returns true if an offline member, or a member on another shard, may take the message later.
 * @param excluded the shards whose connected members cannot receive the message
 */
export function mayBeTakenLater(
  { local, crossShard }: GroupView,
  publication: Publication,
  choice: SharedChoice,
  excluded: readonly number[],
): boolean {
  if (local?.hasOfflineFor(choice, publication) === true) return true;
  if (crossShard === null) return false;
  return (
    crossShard.leaving > 0 || crossShard.places.some(({ shard, offline }) => offline > 0 || !excluded.includes(shard))
  );
}
