import type { Linked } from "../../foundation/base/mod.ts";
import {
  type FilterTarget,
  filterText,
  localName,
  type Qos,
  type SubscriptionOptions,
  type TopicFilter,
  type TopicName,
} from "../../foundation/protocol/mod.ts";
import type { SharedGroup, SharedMessage } from "./shared-group.ts";

/** How well a member of a shared group can take a message, from best to worst. */
export const Readiness = {
  /** The message is sent now. */
  ready: 0,
  /** The message has to wait for earlier messages. */
  busy: 1,
  /** The member's own queue would drop the message. */
  full: 2,
  /** The member cannot receive the message on this connection, for example because of its Maximum Packet Size. */
  unable: 3,
} as const;

/** One of {@link Readiness}'s values. */
export type Readiness = (typeof Readiness)[keyof typeof Readiness];

/** The holder of subscriptions, usually a session. The router reads these fields, and writes the two marks. */
export interface Subscriber {
  /** Counts the subscriptions of the subscriber's tenant, if it has one. */
  readonly tenant?: { subscriptions: number; subscriptionBytes: number } | null;
  /** True if the statistics leave out its subscriptions. Only `Router.setInternal` changes it. */
  isInternal?: boolean;
  readonly clientId: string;
  /** True while its client is connected. */
  readonly online: boolean;
  /** Number of unacknowledged and queued QoS 1 and 2 messages. */
  readonly load: number;
  /** True if its queue is kept in the store. */
  readonly persistent?: boolean;
  /** True if its client may receive messages of this topic. */
  mayReceive(topic: TopicName): boolean;
  /** The number of further QoS 1 and 2 messages of shared groups that it can send now. Default: 1. */
  readonly sharedRoom?: number;
  /** The readiness for this message. Default: ready. */
  readinessFor?(message: SharedMessage, subscription: Subscription): Readiness;
  /** Its subscriptions, if it can look them up. */
  readonly subscriptions?: { get(target: FilterTarget): Subscription | null };
  /** Used by the router while it merges overlapping subscriptions. */
  routeMark: number;
  routeIndex: number;
}

/** The options for delivering a message, taken from a subscription or stored with the message. */
export interface DeliveryOptions {
  /** Subscription Identifiers; null: none. */
  readonly identifiers: readonly number[] | null;
  /** The shared group that chose the subscriber, or null. */
  readonly group: SharedGroup | null;
  /** The client sees RETAIN as the message was published [MQTT-3.3.1-13]. */
  readonly retainAsPublished: boolean;
  /** True if a shared group has chosen the subscriber, which has left that group since. Default: false. */
  readonly isFormerJob?: boolean;
}

/** The filter of a subscription: one object for all subscriptions to it. */
export interface FilterNode {
  readonly filter: TopicFilter;
  /** `hashOf` the filter. */
  readonly hash: number;
}

/**
 * A subscription. Also an entry of a route, where it may combine several overlapping subscriptions of a session, which
 * gets a single copy (MQTT 5.0 section 3.3.4).
 */
export interface Subscription extends DeliveryOptions, Linked<Subscription> {
  readonly subscriber: Subscriber;
  readonly node: FilterNode;
  /** The shared group that it belongs to, or null. */
  readonly group: SharedGroup | null;
  qos: Qos;
  noLocal: boolean;
  retainAsPublished: boolean;
  /** See {@link RoutedOptions.isAssigned}. */
  isAssigned: boolean;
  /** Its Subscription Identifier, or those of all combined subscriptions; null if there are none. */
  identifiers: readonly number[] | null;
  /** Index in its node's list, or in its group's list of online or offline members. */
  index: number;
  /** If combined and with No Local: the entry that applies to the publisher itself; null if there is none. */
  withoutNoLocal: Subscription | null;
}

/**
 * A subscription with default options. It is a literal and not a class, because V8 learns that literals created here
 * live long, and then allocates them directly in the old generation (docs/decisions/0015-a-million-filters.md).
 */
export function makeSubscription(subscriber: Subscriber, node: FilterNode, group: SharedGroup | null): Subscription {
  return {
    // The fields that every delivery reads come first.
    subscriber,
    qos: 0,
    noLocal: false,
    retainAsPublished: false,
    identifiers: null,
    node,
    group,
    index: -1,
    withoutNoLocal: null,
    isAssigned: false,
    hash: node.hash,
    next: null,
  };
}

/** The options of a subscription. */
export interface RoutedOptions extends SubscriptionOptions {
  /** True if an operator or a program has made the subscription for a client identifier, and not for one login. */
  readonly isAssigned?: boolean;
}

/** Sets new options [MQTT-3.8.4-3]; `identifier` 0 means none. */
export function setOptions(subscription: Subscription, options: RoutedOptions, identifier: number): void {
  subscription.isAssigned = options.isAssigned === true;
  subscription.qos = options.qos;
  subscription.noLocal = options.noLocal;
  subscription.retainAsPublished = options.retainAsPublished;
  subscription.identifiers = identifier === 0 ? null : [identifier];
}

/** Combines several subscriptions of a session that match the same topic. */
export function mergeSubscriptions(parts: readonly Subscription[]): Subscription {
  const first = parts[0] as Subscription;
  const merged = makeSubscription(first.subscriber, first.node, null);
  let identifiers: number[] | null = null;
  for (const part of parts) {
    // [MQTT-3.3.4-2]
    if (part.qos > merged.qos) merged.qos = part.qos;
    if (part.noLocal) merged.noLocal = true;
    if (part.retainAsPublished) merged.retainAsPublished = true;
    // [MQTT-3.3.4-4]
    if (part.identifiers !== null) (identifiers ??= []).push(...part.identifiers);
  }
  merged.identifiers = identifiers;
  if (!merged.noLocal) return merged;
  const rest = parts.filter((part) => !part.noLocal);
  if (rest.length > 0) merged.withoutNoLocal = rest.length === 1 ? (rest[0] as Subscription) : mergeSubscriptions(rest);
  return merged;
}

/** Combines the subscriptions that have the same Subscription Identifier, or none [MQTT-3.3.4-5]. */
export function mergeByIdentifier(parts: readonly Subscription[]): Subscription[] {
  if (parts.every(({ identifiers }) => identifiers === null)) return [mergeSubscriptions(parts)];
  // The highest QoS comes first, so that a bridge can discard the later copies.
  const sorted = parts.toSorted((one, other) => other.qos - one.qos);
  return Array.from(Map.groupBy(sorted, ({ identifiers }) => identifiers?.[0]).values(), (group) => {
    const first = group[0] as Subscription;
    if (group.length === 1) return first;
    const merged = mergeSubscriptions(group);
    merged.identifiers = first.identifiers;
    if (merged.withoutNoLocal !== null) merged.withoutNoLocal.identifiers = first.identifiers;
    return merged;
  });
}

/**
 * The route entry that applies to the publisher itself: without the subscriptions that have No Local [MQTT-3.8.3-3], or
 * null if all of them have it.
 */
export function withoutNoLocal(entry: Subscription): Subscription | null {
  return entry.noLocal ? entry.withoutNoLocal : entry;
}

/** Returns the filter without its tenant, and with the `$share/NAME/` prefix of a shared subscription. */
export function localFilterOf({ node, group }: Subscription): string {
  return filterText({ filter: localName(node.filter), shareName: group?.shareName ?? null });
}
