import { type FilterTarget, filterText } from "../../foundation/protocol/mod.ts";
import { lostFilterOf } from "../../storage/store/mod.ts";
import type { RoutedOptions, Subscription } from "../router/mod.ts";
import { counterpartOf, isReservation, withdrawalOf } from "./groups/reservation.ts";
import type { Session } from "./session.ts";

/** A subscription request. */
export interface WantedSubscription {
  readonly target: FilterTarget;
  readonly options: RoutedOptions;
  /** Subscription Identifier; 0: none. */
  readonly identifier: number;
}

/**
 * Adds or updates a subscription [MQTT-3.8.4-3], and records it if the session is persistent. The caller handles
 * limits, permissions and retained messages.
 * @param kind `replays` if retained messages follow, which the record then marks as unfinished
 */
export function subscribeSession(
  session: Session,
  wanted: WantedSubscription,
  kind: "plain" | "replays" = "plain",
): Subscription {
  const { target, options, identifier } = wanted;
  const { replays } = session.context;
  let subscription = session.subscriptions.get(target);
  if (subscription === null) {
    subscription = session.context.router.subscribe(session, target, options, identifier);
    session.subscriptions.add(subscription);
    const reservation = reservationFor(session, target);
    if (reservation !== null) unsubscribeSession(session, reservation);
  } else if (hasOptions(subscription, wanted)) {
    // Most clients subscribe again on every reconnect. The first record is committed, or SUBACK still waits for it.
    return subscription;
  } else {
    // A replay below QoS 2 has no position, which at QoS 2 would mean that it has sent its QoS 2 messages.
    if (subscription.qos < 2 && options.qos === 2 && replays.markOf(session, subscription) === "unfinished")
      replays.begin(session, subscription);
    session.context.router.update(subscription, options, identifier);
  }
  if (options.qos === 0) replays.set(session, subscription, "finished");
  else if (kind === "replays" && session.outlivesConnection) replays.set(session, subscription, "unfinished");
  const replay = replays.markOf(session, subscription);
  session.durable?.subscribed(subscription, { handling: options.retainHandling, replay, commit: "awaited" });
  return subscription;
}

/** Returns the reservation that a new subscription to this target replaces, or null. */
export function reservationFor({ subscriptions }: Session, { shareName, filter }: FilterTarget): Subscription | null {
  return shareName === null || isReservation(filter) ? null : subscriptions.get(counterpartOf({ shareName, filter }));
}

/** Removes a subscription, and records that if the session is persistent. */
export function unsubscribeSession(session: Session, subscription: Subscription): void {
  const { node, group } = subscription;
  session.context.router.unsubscribe(subscription);
  session.subscriptions.delete(subscription);
  session.context.replays.set(session, subscription, "finished");
  const filter = filterText({ filter: node.filter, shareName: group?.shareName ?? null });
  session.durable?.log.unsubscribed(session.durable.session, filter);
  if (group === null || !isReservation(group.filter)) return;
  const withdrawal = session.subscriptions.get(withdrawalOf(counterpartOf(group)));
  if (withdrawal !== null) unsubscribeSession(session, withdrawal);
}

/** Returns true once after a repair may have lost subscriptions. CONNACK must then deny that the session is present. */
export function takeSubscriptionLoss(session: Session): boolean {
  const placeholder = session.subscriptions.get({ filter: lostFilterOf(session.clientId), shareName: null });
  if (placeholder === null) return false;
  unsubscribeSession(session, placeholder);
  // [MQTT-3.2.2-5] The client discards its state, so it uses these identifiers for new messages.
  for (const packetId of session.unreleasedIds()) session.release(packetId);
  return true;
}

/** Returns true if subscribing would change nothing. */
export function hasSubscription(session: Session, wanted: WantedSubscription): boolean {
  const subscription = session.subscriptions.get(wanted.target);
  return subscription !== null && hasOptions(subscription, wanted);
}

function hasOptions(subscription: Subscription, { options, identifier }: WantedSubscription): boolean {
  return (
    subscription.qos === options.qos &&
    subscription.noLocal === options.noLocal &&
    subscription.retainAsPublished === options.retainAsPublished &&
    subscription.isAssigned === (options.isAssigned === true) &&
    (subscription.identifiers?.[0] ?? 0) === identifier
  );
}
