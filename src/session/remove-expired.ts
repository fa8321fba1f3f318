// A queued message is normally checked for expiry when it is sent. A full store cannot wait for the client to return.
import type { DurableQueue } from "./durable-queue.ts";
import type { SessionContext } from "./session-context.ts";
import type { Session } from "./session.ts";
import { DropReason } from "./statistics.ts";

/**
 * Deletes the expired messages that are stored for an offline client and have never been sent.
 * @param isCurrent returns false once the session has ended or the broker stops
 */
export async function removeExpired(
  session: Session,
  durable: DurableQueue,
  { now }: Pick<SessionContext, "now">,
  isCurrent: () => boolean,
): Promise<void> {
  const { absences } = durable;
  const isAway = (): boolean => isCurrent() && !session.online && durable.absences === absences;
  if (!isAway()) return;
  let unsure = durable.unsureCount;
  // Deleting a message twice would free a body that is in use. If anything else deletes from the queue, the page may be
  // stale, so the next search starts over.
  let { departures } = durable;
  for await (const messages of durable.pages()) {
    for (const message of messages) {
      if (!isAway() || durable.departures !== departures || durable.redeliveries > 0) return;
      const { publication, sequence } = message;
      const mayBeSent = sequence <= durable.sentTo || (unsure-- > 0 && sequence <= durable.unsureTo);
      if (mayBeSent || publication?.secondsLeft(now()) !== 0) continue;
      session.queue.discardNewest();
      durable.handedOver(message);
      departures = durable.departures;
      session.accountQueuedBytes();
      session.drop(DropReason.expired, publication);
    }
  }
}
