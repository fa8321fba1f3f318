import {
  clientFields,
  type FilterTarget,
  filterText,
  hasWildcard,
  isEventRoute,
  isQualified,
  isTopicName,
  parseAddress,
  parseFilter,
  type Qos,
  qualified,
  ReasonCode,
  type SubscribeEntry,
  topicBytesMax as encodedBytesMax,
  type TopicFilter,
} from "../../../foundation/protocol/mod.ts";
import { filterBytes, type RoutedOptions } from "../../router/mod.ts";
import { hasSubscription, Limit, reservationFor, type Session, subscribeSession } from "../../session/mod.ts";
import type { RetainedStore } from "../../../storage/store/mod.ts";
import type { ClientLimits } from "../limits/client-limits.ts";
import { shown } from "../client-problems.ts";
import type { Connection } from "../connection.ts";
import { beginReplay } from "./lasting-replays.ts";
import type { PreparedStart } from "./stream-subscriptions.ts";
import { noteOrigin } from "./login-subscriptions.ts";
import { admitsSubscription } from "../tenants/tenant-quotas.ts";

/** Maximum length of a share name, which is kept with every message queued for the shared subscription. */
const shareNameBytesMax = 1024;

/** Minimum interval between two warnings about missing streams and queues. */
const warningMilliseconds = 10_000;

/** Returns the limit on the total filter bytes of a session: one long filter plus 1 KiB per subscription. */
function filterBytesMax(subscriptionsMax: number): number {
  return 2 * 65_535 + subscriptionsMax * 1024;
}

const reasons: ReadonlyMap<ReasonCode, string> = new Map<ReasonCode, string>([
  [ReasonCode.topicFilterInvalid, "a topic filter is not valid"],
  [ReasonCode.notAuthorized, "filters that begin with $akasa-events/, $akasa-tenant/ or $akasa-dollar/ are reserved"],
  [ReasonCode.quotaExceeded, "subscription limit reached, or the subscription cannot be stored now"],
  [ReasonCode.sharedSubscriptionsNotSupported, "shared subscriptions are disabled"],
  [ReasonCode.wildcardSubscriptionsNotSupported, "wildcard subscriptions are disabled"],
  [ReasonCode.subscriptionIdentifiersNotSupported, "subscription identifiers are disabled"],
]);

/** Returns the Reason String for a rejected filter. */
export function reasonOf(code: ReasonCode): string {
  return reasons.get(code) ?? "refused";
}

/**
 * Applies one SUBSCRIBE entry and returns its reason code, or `unstored` if the store does not admit it now.
 * @param start present if the filter addresses a stream and its position has been resolved
 */
export function subscribe(
  connection: Connection,
  session: Session,
  entry: SubscribeEntry & RoutedOptions & { readonly isOfLogin?: boolean },
  identifier: number,
  start: PreparedStart | null = null,
): ReasonCode | "unstored" {
  const { limits } = connection;
  const { dependencies, streams } = connection.context;
  const local = parseFilter(entry.filter);
  if (local === null) return ReasonCode.topicFilterInvalid;
  const { namespace } = connection;
  const target = namespace === null ? local : { ...local, filter: qualified(namespace.tenant, local.filter) };
  if (isTooLong(connection, local, target)) return ReasonCode.topicFilterInvalid;
  if (isEventRoute(local.filter) || isQualified(local.filter)) return ReasonCode.notAuthorized;
  const shared = target.shareName !== null;
  if (shared && !limits.sharedSubscriptionAvailable) return ReasonCode.sharedSubscriptionsNotSupported;
  // [MQTT-3.8.3-2 of 3.1.1]
  if (!limits.wildcardSubscriptionAvailable && hasWildcard(target.filter)) {
    return ReasonCode.wildcardSubscriptionsNotSupported;
  }
  if (identifier > 0 && !limits.subscriptionIdentifierAvailable) {
    return ReasonCode.subscriptionIdentifiersNotSupported;
  }
  const isConsumer = streams !== null && streams.addresses(connection, local.filter);
  // [MQTT-3.2.2-10]
  const qos = Math.min(entry.qos, limits.maximumQos, isConsumer ? 1 : 2) as Qos;
  // As in Mosquitto, bridges get No Local and Retain As Published, which they cannot request. Otherwise their messages
  // would loop back and lose RETAIN. MQTT 5.0 section 3.8.3.1: shared subscriptions cannot have No Local.
  const options = connection.isBridge
    ? { ...entry, qos, noLocal: !shared, retainAsPublished: true }
    : { ...entry, qos, retainAsPublished: entry.retainAsPublished && connection.version === 5 };
  const wanted = { target, options, identifier };
  // Repeating a subscription stores nothing, and most clients do that before they fetch their queue.
  if (session.persistent && !dependencies.journal.acceptsData && !hasSubscription(session, wanted)) {
    return "unstored";
  }
  const existing = session.subscriptions.get(target);
  const isNew = existing === null;
  const needsRoom = isNew && reservationFor(session, target) === null;
  const reached = needsRoom ? limitFor(connection, session, target.filter) : null;
  if (reached !== null) {
    connection.context.statistics.reached(reached);
    return ReasonCode.quotaExceeded;
  }
  if (needsRoom && !admitsSubscription(connection, session, local.filter)) return ReasonCode.quotaExceeded;
  // The buffered messages keep the QoS at which they were routed.
  if (!isNew && existing.qos !== qos) connection.live?.flush(session);
  // [MQTT-3.3.1-9] [MQTT-3.3.1-10] [MQTT-3.3.1-11]; section 4.8.2: shared subscriptions get no retained messages.
  const wantsRetained = entry.retainHandling === 0 || (entry.retainHandling === 1 && isNew);
  const replays = wantsRetained && !shared && !isConsumer && mayMatch(dependencies.retained, target.filter);
  // [MQTT-3.8.4-3] [MQTT-3.8.4-4]
  const subscription = subscribeSession(session, wanted, replays ? "replays" : "plain");
  noteOrigin(connection, subscription, entry.isOfLogin === true ? "login" : isNew ? "new" : "repeated");
  connection.context.events?.subscribed(connection, entry.filter, qos);
  if (isConsumer) streams.subscribed(connection, session, subscription, start);
  else if (isNew) warnOfMissingDestination(connection, local);
  if (replays) beginReplay(connection, session, subscription);
  return qos;
}

/** Such a filter is valid MQTT, but is most likely a typo, or a shared subscription in the syntax of EMQX. */
function warnOfMissingDestination(connection: Connection, target: FilterTarget): void {
  const mounted = target.filter;
  const { context, namespace, clientId } = connection;
  const start = namespace?.mountPoint.length ?? 0;
  const isAddress = mounted.charCodeAt(start) === 0x24 && parseAddress(mounted.slice(start)) !== null;
  if (!isAddress && context.streams?.lacksPrefix(connection, mounted) !== true) return;
  reportMissingDestination(connection, target);
  if (context.turn.now - context.missingDestinationWarnedAt < warningMilliseconds) return;
  context.missingDestinationWarnedAt = context.turn.now;
  const message = "subscription names no existing stream or queue; treating it as an ordinary topic filter";
  context.dependencies.logger.warn(message, { ...clientFields(clientId), filter: mounted.slice(start, start + 200) });
}

/** The problem lasts until the stream or queue exists, or the client has left or unsubscribed. */
function reportMissingDestination(connection: Connection, { filter, shareName }: FilterTarget): void {
  const { clientId, namespace, context } = connection;
  const routed = { filter: qualified(namespace?.tenant, filter), shareName };
  const about = { clientId: shown(clientId), topic: shown(filter) };
  const lasts = (): boolean =>
    (connection.session?.subscriptions.get(routed) ?? null) !== null &&
    context.streams?.addresses(connection, filter) !== true;
  context.problems.setForConnection(connection, "destinationMissing", about.topic, () =>
    lasts() ? { subject: `${about.topic} (client ${about.clientId})`, about } : "ended",
  );
}

/** Returns the limit that another filter would exceed, or null. */
export function limitFor(
  { limits, context }: Pick<Connection, "limits" | "context">,
  session: Session,
  filter: TopicFilter,
): Limit | null {
  const { subscriptions } = session;
  const { subscriptionsMax } = limits;
  const bytes = subscriptions.bytes + filterBytes(filter);
  // Reservations of jobs have an allowance of the same size.
  const count = subscriptions.size - Math.min(subscriptions.reservations, subscriptionsMax);
  if (count >= subscriptionsMax || bytes > filterBytesMax(subscriptionsMax)) return Limit.subscriptions;
  const { settings, statistics, dependencies } = context;
  const totalBytes = dependencies.router.subscriptionBytes + statistics.otherShards.subscriptionBytes;
  const fits = totalBytes < settings.subscriptionBytesMax && dependencies.memory.admitsSubscription(session, bytes);
  return fits ? null : Limit.subscriptionBytes;
}

/** Returns false if no retained message can match, which is the common case. */
function mayMatch(retained: RetainedStore, filter: TopicFilter): boolean {
  if (retained.count === 0) return false;
  return hasWildcard(filter) || !isTopicName(filter) || retained.get(filter) !== null;
}

/** The limits apply to the filter that the client has sent. The store must be able to encode the routed filter. */
function isTooLong({ limits, context, namespace }: Connection, local: FilterTarget, routed: FilterTarget): boolean {
  const fits =
    namespace === null
      ? fitsLimits(limits, local)
      : fitsLimits(limits, namespace.unmount(local)) && Buffer.byteLength(filterText(routed)) <= encodedBytesMax;
  if (!fits) context.statistics.reached(Limit.topic);
  return !fits;
}

/** Returns false if the filter exceeds the length or level limits. */
export function fitsLimits(
  { topicLevelsMax, topicBytesMax }: ClientLimits,
  { filter, shareName }: FilterTarget,
): boolean {
  const name = shareName === null ? 0 : Buffer.byteLength(shareName);
  return levelsOf(filter) <= topicLevelsMax && Buffer.byteLength(filter) <= topicBytesMax && name <= shareNameBytesMax;
}

function levelsOf(filter: string): number {
  let levels = 1;
  for (let at = 0; at < filter.length; at++) if (filter.charCodeAt(at) === 0x2f) levels++;
  return levels;
}
