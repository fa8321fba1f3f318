import { nextTurn } from "../../../foundation/base/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import type { ResultOf } from "../../../server/operations/mod.ts";
import { isTopicName, parseFilter, topicMatches, type TopicName } from "../../../foundation/protocol/mod.ts";
import { wrongField } from "../problem.ts";
import { checkComplete, itemsOf, type NumberedPage, numberedPage, type PageQuery } from "./emqx-pages.ts";

/** The query parameters of `/api/v5/subscriptions`. */
export interface SubscriptionsQuery extends PageQuery {
  readonly clientid?: string;
  readonly match_topic?: string;
}

type Subscription = NonNullable<ResultOf<"clientSubscriptions">>["items"][number];

/** A subscription and its client. */
export type ClientSubscription = readonly [clientId: string, subscription: Subscription];

/** Clients queried per event loop turn. */
const batchSize = 50;

/** Returns a page of the subscriptions that match all filters. */
export async function subscriptionsPage(
  broker: Broker,
  query: SubscriptionsQuery,
): Promise<NumberedPage<ClientSubscription>> {
  const { clientid, match_topic: topic } = query;
  if (topic !== undefined && !isTopicName(topic)) throw wrongField("match_topic", "a topic name, without + and #");
  if (clientid !== undefined) return numberedPage(query, subscriptionsOf(broker, clientid, topic));
  if (topic !== undefined) return numberedPage(query, subscriptionsTo(broker, topic));
  const totals = await broker.call("countClients", { tenant: null });
  checkComplete(totals);
  return numberedPage(query, subscriptionsOfAll(broker), totals.subscriptions);
}

/** Yields a client's subscriptions, or only the subscriptions that match a topic. */
export async function* subscriptionsOf(
  broker: Broker,
  clientId: string,
  topic?: TopicName,
): AsyncGenerator<ClientSubscription> {
  for await (const subscription of itemsOf((page) => broker.call("clientSubscriptions", { clientId, ...page }))) {
    const target = parseFilter(subscription.filter);
    if (topic === undefined || (target !== null && topicMatches(target.filter, topic))) yield [clientId, subscription];
  }
}

async function* subscriptionsTo(broker: Broker, topic: string): AsyncGenerator<ClientSubscription> {
  for await (const { clientId, subscriptions } of itemsOf((page) => broker.call("subscribers", { topic, ...page }))) {
    for (const subscription of subscriptions) yield [clientId, subscription];
  }
}

async function* subscriptionsOfAll(broker: Broker): AsyncGenerator<ClientSubscription> {
  let queried = 0;
  for await (const client of itemsOf((page) => broker.call("clients", { tenant: null, ...page }))) {
    if (client.subscriptions === 0) continue;
    yield* subscriptionsOf(broker, client.clientId);
    if (++queried % batchSize === 0) await nextTurn();
  }
}
