// Converts sessions to and from plain data for a handoff between shards.
import type { DeliveryOptions, RoutedOptions, Router, Subscription } from "../../router/mod.ts";
import { LocalSession } from "../local/local-session.ts";
import { Outbox } from "../queue/outbox.ts";
import type { Session } from "../session.ts";
import type { SavedMessage, SavedSubscription, SavedDeliveryOptions, SessionState } from "../session-state.ts";

/** A subscription as plain data. */
export function saveSubscription(subscription: Subscription): SavedSubscription {
  const { node, group, identifiers } = subscription;
  const options: RoutedOptions = {
    qos: subscription.qos,
    noLocal: subscription.noLocal,
    retainAsPublished: subscription.retainAsPublished,
    // Retain Handling was already applied when the client subscribed.
    retainHandling: 2,
    isAssigned: subscription.isAssigned,
  };
  const shareName = group?.shareName ?? null;
  return { filter: node.filter, shareName, options, identifier: identifiers?.[0] ?? 0 };
}

/** Returns the complete state of an offline session. @param now monotonic milliseconds */
export function saveSession(session: Session, now: number): SessionState {
  const subscriptions = [...session.subscriptions];
  const known = new Map<DeliveryOptions, number>();
  const options: SavedDeliveryOptions[] = [];
  const deliveryOptionsOf = (delivery: DeliveryOptions): number => {
    let index = known.get(delivery);
    if (index === undefined) {
      index = options.length;
      const subscription = subscriptions.findIndex(
        (each) => each === delivery || (each.group !== null && each.group.key === delivery.group?.key),
      );
      options.push({ subscription, identifiers: delivery.identifiers });
      known.set(delivery, index);
    }
    return index;
  };
  const messages: SavedMessage[] = [];
  const { outbox } = session;
  outbox?.forEach((position) => {
    messages.push({
      state: outbox.state(position),
      packetId: outbox.packetId(position),
      qos: outbox.qos(position),
      retain: outbox.retain(position),
      publication: outbox.publication(position),
      options: deliveryOptionsOf(outbox.subscription(position)),
      sequence: session.persistent ? outbox.sequence(position) : 0,
      body: outbox.body(position),
      isStored: outbox.handle(position) !== 0,
      handle: outbox.handle(position),
    });
  });
  const replayRecords = session.context.replays.positionsOf(session).flatMap((position) => position.records);
  return {
    clientId: session.clientId,
    expirySeconds: session.expirySeconds,
    endsIn: session.endsAt - now,
    willIn: session.willAt - now,
    will: session.will,
    lastConnection: session.lastConnection,
    received: session.unreleasedIds(),
    subscriptions: subscriptions.map((each) => ({
      ...saveSubscription(each),
      replay: session.context.replays.markOf(session, each),
    })),
    records: session instanceof LocalSession ? session.records : [],
    options,
    messages,
    ...(session.willIndex === null ? {} : { willKeys: session.willIndex.keys }),
    ...(replayRecords.length === 0 ? {} : { replayRecords }),
    nextPacketId: outbox?.nextPacketId ?? 1,
    stored: session.durable?.save() ?? null,
  };
}

/** Restores saved state into a new, empty session. @param now monotonic milliseconds */
export function restoreSession(session: Session, state: SessionState, router: Router, now: number): void {
  session.expirySeconds = state.expirySeconds;
  session.waitFor(now + state.endsIn, now + state.willIn);
  session.will = state.will;
  session.lastConnection = state.lastConnection;
  if (session instanceof LocalSession) for (const record of state.records) session.restoreRecord(record);
  const subscriptions = state.subscriptions.map((saved) => {
    const subscription = router.subscribe(session, saved, saved.options, saved.identifier);
    session.subscriptions.add(subscription);
    session.context.replays.set(session, subscription, saved.replay ?? "finished");
    return subscription;
  });
  for (const record of state.replayRecords ?? []) session.context.replays.restore(session, record);
  const options = state.options.map((saved) => subscriptions[saved.subscription] ?? detached(saved));
  session.takeOn(restoreOutbox(state, options), state.received);
  for (const key of state.willKeys ?? []) session.openWillIndex().add(key, "will", session.queue.backlog.last, 0);
}

function restoreOutbox(state: SessionState, options: readonly DeliveryOptions[]): Outbox | null {
  if (state.messages.length === 0 && (state.nextPacketId === 1 || state.stored !== null)) return null;
  const outbox = new Outbox(state.stored !== null);
  for (const message of state.messages) outbox.restore(message, options[message.options] as DeliveryOptions);
  outbox.endRestore(state.nextPacketId);
  return outbox;
}

/** Returns the delivery options for a message that belongs to no current subscription. */
function detached({ identifiers }: SavedDeliveryOptions): DeliveryOptions {
  return { group: null, identifiers, retainAsPublished: false };
}
