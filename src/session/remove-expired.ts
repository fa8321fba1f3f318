// A queued message is normally checked for expiry when it is sent. A full store cannot wait for the client to return.
import type { DurableQueue } from "./durable-queue.ts";
import { newestValueKey } from "./newest-values.ts";
import type { SessionContext } from "./session-context.ts";
import type { Session } from "./session.ts";
import { DropReason } from "./statistics.ts";
import { deliveryOptionsOf } from "./stored-delivery-options.ts";

/**
 * Deletes the expired messages that are stored for an offline client and have never been sent.
 * @param isCurrent returns false once the session has ended or the broker stops
 */
export async function removeExpired(
  session: Session,
  durable: DurableQueue,
  { settings, now }: Pick<SessionContext, "settings" | "now">,
  isCurrent: () => boolean,
): Promise<void> {
  const { absences } = durable;
  const isAway = (): boolean => isCurrent() && !session.online && durable.absences === absences;
  if (!isAway()) return;
  let unsure = durable.unsureCount;
  for await (const messages of durable.pages()) {
    for (const message of messages) {
      if (!isAway()) return;
      const { publication, sequence, shared } = message;
      const mayBeSent = sequence <= durable.sentTo || (unsure-- > 0 && sequence <= durable.unsureTo);
      if (mayBeSent || publication?.secondsLeft(now()) !== 0) continue;
      // A redelivery or a newer value may be deleting these, and deleting twice would free a body that is in use.
      if (shared !== "" || newestValueKey(settings, publication, deliveryOptionsOf(session, message)) !== null)
        continue;
      durable.handedOver(message);
      session.accountQueuedBytes();
      session.drop(DropReason.expired, publication);
    }
  }
}
