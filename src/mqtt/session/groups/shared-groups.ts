// Wires up the delivery to shared groups on one shard; see "Shared groups" in docs/internals/delivery.md.
import type { GroupName } from "../../router/mod.ts";
import type { Session } from "../session.ts";
import { Backlogs, type BacklogsDependencies } from "./backlogs.ts";
import { GroupDelivery } from "./group-delivery.ts";
import { MemberReturns } from "./member-returns.ts";

/** Dependencies of {@link createSharedGroups}. */
export interface SharedGroupsDependencies extends Omit<BacklogsDependencies, "reclaim" | "release"> {
  /** Returns the client's session; null if it is not on this shard, or is in a handoff. */
  readonly sessionOf: (clientId: string) => Session | null;
  readonly isStopping: () => boolean;
}

/** The components that serve a shard's shared groups. */
export interface SharedGroups {
  readonly delivery: GroupDelivery;
  readonly backlogs: Backlogs;
  readonly returns: MemberReturns;
}

/** Creates the components, and subscribes them to the router's changes of members. */
export function createSharedGroups(dependencies: SharedGroupsDependencies): SharedGroups {
  const { router, sessionOf } = dependencies;
  const reclaim = (clientId: string): void => {
    const session = sessionOf(clientId);
    if (session !== null && !session.online && session.load > 0) returns.offline(session);
  };
  const release = ({ filter, shareName }: GroupName): void => {
    for (const member of router.sharedGroup(filter, shareName)?.members ?? []) {
      const session = sessionOf(member.subscriber.clientId);
      if (session === member.subscriber) returns.unsubscribe(session, member);
    }
  };
  const backlogs = new Backlogs({ ...dependencies, release, reclaim });
  const delivery = new GroupDelivery({ ...dependencies, backlogs });
  const isCurrent = (session: Session): boolean => sessionOf(session.clientId) === session;
  const returns = new MemberReturns({ ...dependencies, backlogs, delivery, isCurrent });
  router.onGroupChanged = (group, where) => backlogs.membersChanged(group, where);
  return { delivery, backlogs, returns };
}
