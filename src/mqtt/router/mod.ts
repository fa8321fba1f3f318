/** Subscription matching: filters, shared groups and a cached route per topic. */
export { filterBytes, FilterTrie, type TrieNode } from "./filter-trie.ts";
export { type OwnInterest, RemoteInterest } from "./remote-interest.ts";
export type { MatchingFilters } from "./matching-filters.ts";
export { type RemoteRoute, type Route } from "./route.ts";
export { Router, type RouterOptions } from "./router.ts";
export { type SharedChoice, SharedGroup, type SharedStrategy } from "./shared-group.ts";
export { GroupName } from "./group-name.ts";
export { type RemoteBacklog, CrossShardGroup } from "./cross-shard-group.ts";
export {
  type DeliveryOptions,
  type FilterNode,
  localFilterOf,
  makeSubscription,
  type Subscriber,
  type Subscription,
  withoutNoLocal,
} from "./subscription.ts";
export { Topic, TopicPrefix, type TopicRefusal, TopicTable } from "./topic-table.ts";
export { hasAffinity } from "./shared-group.ts";
export { Readiness, type RoutedOptions } from "./subscription.ts";
