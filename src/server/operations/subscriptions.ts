import { StripedMap } from "../../foundation/base/mod.ts";
import { clientFields, type Qos } from "../../foundation/protocol/mod.ts";
import { localFilterOf, type MatchingFilters, type Subscription } from "../../mqtt/router/mod.ts";
import type { Session, SessionRegistry } from "../../mqtt/session/mod.ts";
import type { ClientArgs } from "./clients.ts";
import type { OperationShard } from "./operation.ts";
import type { PagePart, PageArgs } from "./pages.ts";
import { isSelected, routedTopicOf, sessionKeyOf, type TenantArgs } from "./tenants.ts";

/** A subscription of a client. */
export interface SubscriptionReport {
  /** The filter as the client sent it, including the `$share/NAME/` prefix of a shared subscription. */
  readonly filter: string;
  readonly qos: Qos;
  readonly noLocal: boolean;
  readonly retainAsPublished: boolean;
  /** The Subscription Identifier, or null. */
  readonly identifier: number | null;
}

/** A client that subscribes to a topic, with the filters that match. */
export interface SubscriberReport {
  readonly clientId: string;
  /** Absent if the subscriber has no tenant. */
  readonly tenant?: string;
  readonly connected: boolean;
  readonly subscriptions: readonly SubscriptionReport[];
}

/** Selects a page of a topic's subscribers. */
export interface SubscribersArgs extends PageArgs, TenantArgs {
  readonly topic: string;
}

/** Returns a page of the client's subscriptions, sorted by filter, or null if its session is not on this shard. */
export function listSubscriptions(
  { context }: OperationShard,
  { clientId, tenant, after = null, limit = 100 }: ClientArgs & PageArgs,
): PagePart<SubscriptionReport> | null {
  const session = context.dependencies.sessions.get(sessionKeyOf({ clientId, tenant }));
  if (session === null) return null;
  const { items, next } = pageAfter(session.subscriptions, localFilterOf, { after, limit });
  return { items: items.map(subscriptionReport), next };
}

/**
 * Up to this many subscriptions, every page scans all of a topic's subscriptions, in well under a millisecond. Above
 * it, the pages iterate over the sessions instead, so that listing a million subscribers takes only seconds.
 */
const fewSubscriptions = 4096;

/**
 * Returns a page of this shard's subscribers to a topic. Both strategies use the order of `StripedMap.after`, so the
 * strategy may change between pages.
 * @throws TypeError if the topic name is invalid
 */
export function listSubscribers(
  { context }: OperationShard,
  { topic, tenant, after = null, limit = 100 }: SubscribersArgs,
): PagePart<SubscriberReport> {
  const { router, sessions } = context.dependencies;
  const filters = router.matching(routedTopicOf({ topic, tenant }));
  const among = filters.subscriptionCount > fewSubscriptions ? sessions : subscribersTo(filters, sessions);
  // Flows subscribe in all tenants, and their names may reveal other tenants.
  const matches = (session: Session): boolean =>
    isSelected(tenant, session.clientId) && matchingOf(session, filters).length > 0;
  const { entries, next } = among.after(after, limit, matches);
  const items = entries.map((session) => ({
    ...clientFields(session.clientId),
    connected: session.online,
    subscriptions: matchingOf(session, filters).map(subscriptionReport),
  }));
  // A cursor reaches the caller only from a full page, and must not be the key of another tenant's session.
  const last = next !== null && entries.length === limit ? entries.at(-1)?.clientId : undefined;
  return { items, next: last ?? next };
}

/**
 * Checks whether a client, application or hook on this shard subscribes to a topic.
 * @throws TypeError if the topic name is invalid
 */
export function hasSubscribers({ context }: OperationShard, args: { readonly topic: string } & TenantArgs): boolean {
  return context.dependencies.router.matching(routedTopicOf(args)).targets.length > 0;
}

/** Skips the embedding application's subscriptions, which have no session. */
function subscribersTo(filters: MatchingFilters, sessions: SessionRegistry): StripedMap<Session> {
  const found = new StripedMap<Session>(({ clientId }) => clientId);
  for (const { subscriber } of filters.subscriptions()) {
    const session = sessions.get(subscriber.clientId);
    if (session !== null) found.add(session);
  }
  return found;
}

/** Iterates over the shorter list: a client can have 10,000 subscriptions, and a topic as many matching filters. */
function matchingOf({ subscriptions }: Session, filters: MatchingFilters): Subscription[] {
  const found: Subscription[] = [];
  if (subscriptions.size <= filters.targets.length) {
    for (const subscription of subscriptions) if (filters.includes(subscription)) found.push(subscription);
    return found;
  }
  for (const target of filters.targets) {
    const subscription = subscriptions.get(target);
    if (subscription !== null) found.push(subscription);
  }
  return found;
}

export function subscriptionReport(subscription: Subscription): SubscriptionReport {
  const { qos, noLocal, retainAsPublished, identifiers } = subscription;
  return { filter: localFilterOf(subscription), qos, noLocal, retainAsPublished, identifier: identifiers?.[0] ?? null };
}

/**
 * Returns the first items after a key, in key order and without duplicate keys. This is several times faster than
 * sorting all items for every page.
 */
export function pageAfter<Item>(
  items: Iterable<Item>,
  keyOf: (item: Item) => string,
  { after, limit }: { readonly after: string | null; readonly limit: number },
): PagePart<Item> {
  // Keep one extra item to detect whether there is a next page.
  const first: { readonly key: string; readonly item: Item }[] = [];
  for (const item of items) {
    const key = keyOf(item);
    const beyond = first[limit];
    if ((beyond !== undefined && key >= beyond.key) || (after !== null && key <= after)) continue;
    let position = 0;
    for (let end = first.length; position < end;) {
      const middle = (position + end) >>> 1;
      if ((first[middle]?.key ?? "") < key) position = middle + 1;
      else end = middle;
    }
    if (first[position]?.key === key) continue;
    first.splice(position, 0, { key, item });
    if (first.length > limit + 1) first.pop();
  }
  const next = first.length > limit ? (first[limit - 1]?.key ?? null) : null;
  return { items: first.slice(0, limit).map(({ item }) => item), next };
}
