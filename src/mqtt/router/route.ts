import type { SharedGroup } from "./shared-group.ts";
import type { CrossShardGroup } from "./cross-shard-group.ts";
import type { Subscription } from "./subscription.ts";

/** The receivers of a topic. */
export interface Route {
  /** One entry per copy to deliver. May be the router's own list, so do not keep or change it. */
  readonly direct: readonly Subscription[];
  /** Shared groups with members on this shard only. One member of each gets a copy. */
  readonly shared: readonly SharedGroup[];
  /** The part that involves other shards; null if there is none. */
  readonly remote: RemoteRoute | null;
  /** Memory needed to cache the route; 0 if `direct` is the router's own list. */
  readonly bytes: number;
}

/** The part of a route that involves other shards. */
export interface RemoteRoute {
  /** Shards with subscribers to the topic that are in no shared group. Each gets the message once. */
  readonly shards: readonly number[];
  /** The subset of {@link shards} with persistent subscribers, whose queues are in the store. */
  readonly persistent: readonly number[];
  /** The rest of {@link shards}. */
  readonly passing: readonly number[];
  /** Shared groups with members on other shards, and perhaps on this one. One member of each gets a copy. */
  readonly groups: readonly CrossShardGroup[];
}

const none: readonly never[] = Object.freeze([]);

/** The route of a topic without subscribers. */
export const emptyRoute: Route = Object.freeze({ direct: none, shared: none, remote: null, bytes: 0 });
