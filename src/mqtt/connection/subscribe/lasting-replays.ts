// Lets a session get all retained messages of a subscription, whatever interrupts the replay. The session records
// that a replay is unfinished, and the QoS 0 and 1 messages start again after a crash or a move. The QoS 2 messages
// must not be repeated, so they have a walk of their own, which continues at its `ReplayPosition`.
import type { Subscription } from "../../router/mod.ts";
import type { Session } from "../../session/mod.ts";
import type { Connection } from "../connection.ts";
import { type PacketSteps, yieldToOthers } from "../input/packet-steps.ts";
import { isHalfFull } from "./live-messages.ts";
import { addPendingRetained, PendingRetained } from "./pending-retained.ts";

/** Messages examined before other clients get a turn. */
const messagesPerStep = 2048;

/** Starts the replay for a SUBSCRIBE. */
export function beginReplay(connection: Connection, session: Session, subscription: Subscription): void {
  // The buffered messages are older than the SUBSCRIBE, so they must not count for the new position.
  connection.live?.flush(session);
  const { context } = connection;
  const isQos2 = subscription.qos === 2;
  const hasWalk = isQos2 && context.dependencies.retained.mayReplayQos2;
  const qos2 = hasWalk ? session.context.replays.begin(session, subscription) : isQos2 ? "omitted" : "included";
  addPendingRetained(connection, new PendingRetained(subscription, context, qos2));
}

/**
 * Queues the QoS 2 messages of a stored session's new replays, as far as half of its queue holds them. Most replays
 * therefore never record a position.
 */
export function* queueQos2Replays(connection: Connection, session: Session): PacketSteps {
  const { journal, loop } = connection.context.dependencies;
  const hasRoom = (): boolean => journal.acceptsData && !isHalfFull(session);
  let left = messagesPerStep;
  for (const pending of connection.pendingRetained?.filter(({ hasQos2Left }) => hasQos2Left) ?? []) {
    while (pending.hasQos2Left && connection.session === session && connection.live !== null && hasRoom()) {
      const { live } = connection;
      if (session.queued === 0) live.hasBegun = true;
      live.state = "passing";
      left = pending.runQos2(session, left, loop.now(), hasRoom, live);
      live.state = "holding";
      if (pending.awaitsRoom) break;
      if (left > 0) continue;
      left = messagesPerStep;
      yield yieldToOthers;
    }
    if (!pending.hasQos2Left || connection.session !== session) continue;
    pending.recordUnfinished(session);
    if (journal.acceptsData) session.durable?.log.awaitRecorded();
  }
}

/**
 * Records the replays that have outlasted their SUBACK. A new or changed subscription has that mark already. A
 * repeated one needs no record if its replay ends at once, as it does for most devices that wake.
 */
export function markUnfinishedReplays({ session, pendingRetained }: Connection): void {
  if (session === null || pendingRetained === null || !session.outlivesConnection) return;
  for (const pending of pendingRetained) pending.recordUnfinished(session);
}

/** Continues the unfinished replays of a resumed session. */
export function resumeReplays(connection: Connection, session: Session): void {
  const { context } = connection;
  const { replays } = session.context;
  for (const subscription of replays.of(session) ?? []) {
    if (connection.pendingRetained?.some((pending) => pending.subscription === subscription) === true) continue;
    const pending = context.offlinePendingRetained.take(session, subscription);
    const qos2 = replays.positionOf(session, subscription) ?? (subscription.qos === 2 ? "omitted" : "included");
    addPendingRetained(connection, pending ?? new PendingRetained(subscription, context, qos2));
  }
}
