import { isEventRoute, localName, tenantField } from "../../foundation/protocol/mod.ts";
import type { Topic } from "../../mqtt/router/mod.ts";
import type { OperationShard } from "./operation.ts";
import type { PagePart, PageArgs } from "./pages.ts";
import { isSelected, type TenantArgs } from "./tenants.ts";

/** A recently active topic. */
export interface TopicReport {
  readonly topic: string;
  /** Absent if the topic has no tenant. */
  readonly tenant?: string;
  readonly isRetained: boolean;
}

/** Selects topics. */
export interface TopicsArgs extends PageArgs, TenantArgs {
  /** A case-insensitive substring of the topic. */
  readonly text?: string;
  /** Omits topics that have or had a retained message. */
  readonly skipsRetained?: boolean;
}

/** Returns a page of this shard's recently active topics. Several shards may list the same topic. */
export function listTopics(
  { context }: OperationShard,
  { after = null, limit = 100, text = "", tenant, skipsRetained = false }: TopicsArgs,
): PagePart<TopicReport> {
  const { router, retained } = context.dependencies;
  const wanted = text.toLowerCase();
  // An invalid cursor restarts from the beginning.
  const start = /^\d{1,9}$/.test(after ?? "") ? Number(after) : 0;
  const isListed = (name: string, { wasRetained }: Topic): boolean =>
    !(skipsRetained && wasRetained) &&
    isSelected(tenant, name) &&
    localName(name).toLowerCase().includes(wanted) &&
    !isEventRoute(name);
  const { names, next } = router.topics.page(start, limit, isListed);
  const items = names.map((topic) => ({
    topic: localName(topic),
    ...tenantField(topic),
    isRetained: retained.get(topic) !== null,
  }));
  return { items, next: next === null ? null : String(next) };
}
