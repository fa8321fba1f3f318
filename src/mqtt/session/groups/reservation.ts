// A member that unsubscribes while jobs wait keeps a *reservation*: a subscription to the group's name under a filter
// that no message matches. Like any subscription it is stored, moves with its session, is known to all shards, and ends
// with its session or by an operator's request.
import { localName, qualified, tenantOf, type TopicFilter } from "../../../foundation/protocol/mod.ts";
import { GroupName, type Router } from "../../router/mod.ts";

const prefix = "$SYS/unsubscribed/";

/** Returns true for the filter of a reservation. */
export function isReservation(filter: TopicFilter): boolean {
  return localName(filter).startsWith(prefix);
}

/** Returns the reservation of a group, or the group of a reservation. */
export function counterpartOf({ shareName, filter }: Pick<GroupName, "shareName" | "filter">): GroupName {
  const local = isReservation(filter) ? localName(filter).slice(prefix.length) : prefix + localName(filter);
  return new GroupName(shareName, qualified(tenantOf(filter), local) as TopicFilter);
}

/** Returns the placeholder that accompanies the reservation of a member that has lost its right to the group. */
export function withdrawalOf({ shareName, filter }: Pick<GroupName, "shareName" | "filter">): GroupName {
  return new GroupName(shareName, qualified(tenantOf(filter), `${prefix}$denied/${localName(filter)}`) as TopicFilter);
}

/** Returns true if a session on any shard is a member of the group, or has reserved its jobs. */
export function isKept(router: Router, group: GroupName): boolean {
  return exists(router, group) || exists(router, counterpartOf(group));
}

/** Returns true if a session on any shard has reserved the group's jobs because it has lost its right. */
export function isWithdrawn(router: Router, group: GroupName): boolean {
  return exists(router, withdrawalOf(group));
}

function exists(router: Router, { filter, shareName }: GroupName): boolean {
  return (router.sharedGroup(filter, shareName) ?? router.remote?.named(filter, shareName) ?? null) !== null;
}

/**
 * Returns true if the group has a QoS 0 member, and another member or a reservation at QoS 1 or 2. The QoS 0 members
 * then get only new jobs: such a member would take a whole backlog at once, and lose it when it leaves.
 */
export function isMixed(router: Router, group: GroupName): boolean {
  const membersOf = ({ filter, shareName }: GroupName): Readonly<Record<"size" | "qos0Count", number>> =>
    router.remote?.named(filter, shareName) ?? router.sharedGroup(filter, shareName) ?? { size: 0, qos0Count: 0 };
  if (membersOf(group).qos0Count === 0) return false;
  return [group, counterpartOf(group)].map(membersOf).some(({ size, qos0Count }) => size > qos0Count);
}
