import { nextTurn } from "../../base/mod.ts";
import type { Broker } from "../../broker/mod.ts";
import type { ResultOf } from "../../operations/mod.ts";
import { isTopicName } from "../../protocol/mod.ts";
import { wrongField } from "../problem.ts";

/** The query parameters of `/api/v5/subscriptions`. */
export interface SubscriptionsQuery {
  readonly page?: number;
  readonly limit?: number;
  readonly clientid?: string;
  readonly match_topic?: string;
}

type Subscription = NonNullable<ResultOf<"clientSubscriptions">>["items"][number];
type ClientSubscription = readonly [clientId: string, subscription: Subscription];

/** Maximum page offset. Skipping is expensive, because each client needs its own call. */
const skippedMax = 10_000;
/** Clients queried per event loop turn. */
const batchSize = 50;

/** Returns a page by number, and whether more pages follow. */
export async function subscriptionsPage(
  broker: Broker,
  { page = 1, limit = 100, clientid, match_topic: topic }: SubscriptionsQuery,
): Promise<{ readonly items: ClientSubscription[]; readonly hasNext: boolean }> {
  const skipped = (page - 1) * limit;
  if (skipped > skippedMax) throw wrongField("page", `one of the first ${skippedMax} items; /api/v1 has cursors`);
  if (topic !== undefined && !isTopicName(topic)) throw wrongField("match_topic", "a topic name, without + and #");
  if (topic !== undefined && clientid !== undefined)
    throw wrongField("clientid", "either clientid or match_topic, not both");
  const items: ClientSubscription[] = [];
  let count = 0;
  for await (const item of wanted(broker, clientid, topic)) {
    if (items.length === limit) return { items, hasNext: true };
    if (count++ >= skipped) items.push(item);
  }
  return { items, hasNext: false };
}

function wanted(
  broker: Broker,
  clientId: string | undefined,
  topic: string | undefined,
): AsyncGenerator<ClientSubscription> {
  if (clientId !== undefined) return subscriptionsOf(broker, clientId);
  return topic === undefined ? subscriptionsOfAll(broker) : subscriptionsTo(broker, topic);
}

async function* subscriptionsOf(broker: Broker, clientId: string): AsyncGenerator<ClientSubscription> {
  let after: string | null = null;
  do {
    const page: ResultOf<"clientSubscriptions"> = await broker.call("clientSubscriptions", { clientId, after });
    for (const subscription of page?.items ?? []) yield [clientId, subscription];
    after = page?.next ?? null;
  } while (after !== null);
}

async function* subscriptionsTo(broker: Broker, topic: string): AsyncGenerator<ClientSubscription> {
  let after: string | null = null;
  do {
    const page: ResultOf<"subscribers"> = await broker.call("subscribers", { topic, after });
    for (const { clientId, subscriptions } of page.items) {
      for (const subscription of subscriptions) yield [clientId, subscription];
    }
    after = page.next;
    await nextTurn();
  } while (after !== null);
}

async function* subscriptionsOfAll(broker: Broker): AsyncGenerator<ClientSubscription> {
  let after: string | null = null;
  do {
    const page: ResultOf<"clients"> = await broker.call("clients", { tenant: null, after, limit: batchSize });
    for (const { clientId, subscriptions } of page.items)
      if (subscriptions > 0) yield* subscriptionsOf(broker, clientId);
    after = page.next;
    await nextTurn();
  } while (after !== null);
}
