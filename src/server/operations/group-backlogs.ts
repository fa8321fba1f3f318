import { filterText, localName, tenantField } from "../../foundation/protocol/mod.ts";
import type { OperationShard } from "./operation.ts";
import { type Page, pageItemsMax } from "./pages.ts";
import { isSelected, type TenantArgs } from "./tenants.ts";

/** The messages that wait for the members of a shared subscription. */
export interface GroupBacklogReport {
  /** Includes the `$share/NAME/` prefix. */
  readonly filter: string;
  /** Absent if the group has no tenant. */
  readonly tenant?: string;
  readonly queuedMessages: number;
  readonly queuedBytes: number;
  /** Subscribed sessions; 0 after the last member has unsubscribed. */
  readonly members: number;
  readonly connectedMembers: number;
}

/** Returns this shard's part of the longest backlogs. */
export function listGroupBacklogs({ context }: OperationShard, { tenant }: TenantArgs): readonly GroupBacklogReport[] {
  const reports: GroupBacklogReport[] = [];
  const { backlogs } = context.dependencies.sessions.groups;
  for (const { name, size, queues, local, crossShard } of backlogs.all.values()) {
    if (size === 0 || !isSelected(tenant, name.filter)) continue;
    reports.push({
      filter: filterText({ filter: localName(name.filter), shareName: name.shareName }),
      ...tenantField(name.filter),
      queuedMessages: size,
      queuedBytes: queues.reduce((sum, { queuedBytes }) => sum + queuedBytes, 0),
      members: (local?.size ?? 0) + (crossShard?.remoteCount ?? 0),
      connectedMembers: (crossShard ?? local)?.onlineCount ?? 0,
    });
  }
  return longest(reports);
}

/** Adds up the parts of each backlog. */
export function joinGroupBacklogs(
  parts: readonly (readonly GroupBacklogReport[])[],
  missing: number,
): Omit<Page<GroupBacklogReport>, "next"> {
  const joined = new Map<string, GroupBacklogReport>();
  for (const part of parts.flat()) {
    const key = `${part.tenant ?? ""} ${part.filter}`;
    const { queuedMessages = 0, queuedBytes = 0 } = joined.get(key) ?? {};
    joined.set(key, {
      ...part,
      queuedMessages: queuedMessages + part.queuedMessages,
      queuedBytes: queuedBytes + part.queuedBytes,
    });
  }
  return { items: longest([...joined.values()]), incomplete: missing > 0 };
}

function longest(reports: readonly GroupBacklogReport[]): GroupBacklogReport[] {
  return reports.toSorted((one, other) => other.queuedMessages - one.queuedMessages).slice(0, pageItemsMax);
}
