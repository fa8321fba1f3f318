import type { SharedGroup } from "../router/mod.ts";
import type { Journal } from "../store/mod.ts";
import type { Dispatcher } from "./dispatcher.ts";
import type { DurableQueue } from "./durable-queue.ts";
import type { Session } from "./session.ts";
import { deliveryOptionsOf } from "./stored-delivery-options.ts";

/** Messages read per page. */
const pageMessages = 256;
const pageBytes = 1024 * 1024;

/** Dependencies of {@link handOverStored}. */
export interface HandoverDependencies {
  readonly journal: Journal;
  readonly dispatcher: Pick<Dispatcher, "redispatch">;
  /** Selects the groups whose messages are redelivered. Default: those with a connected member. */
  readonly isWanted?: (group: SharedGroup) => boolean;
  /** Called before each message; returning false stops the redelivery. */
  readonly shouldContinue: () => boolean;
}

/**
 * Redelivers a session's stored shared subscription messages to other online group members. Skips QoS 2 messages that
 * may have been sent [MQTT-4.8.2-4] [MQTT-4.8.2-5].
 * @returns the number of redelivered messages
 */
export async function handOverStored(
  session: Session,
  durable: DurableQueue,
  dependencies: HandoverDependencies,
): Promise<number> {
  const { journal, dispatcher, shouldContinue, isWanted = (group) => group.hasOnline } = dependencies;
  let handedOver = 0;
  let after = durable.loadedTo;
  let unsure = durable.unsureCount;
  durable.redeliveries++;
  using _ = { [Symbol.dispose]: () => void durable.redeliveries-- };
  await journal.settled();
  while (shouldContinue() && durable.messages > 0) {
    const request = { session: durable.session, after, messagesMax: pageMessages, bytesMax: pageBytes };
    const messages = await journal.readQueue(request);
    if (messages.length === 0) break;
    for (const message of messages) {
      if (!shouldContinue()) return handedOver;
      after = message.sequence;
      const { publication, qos, sequence, shared } = message;
      const mayBeSent = sequence <= durable.sentTo || (unsure-- > 0 && sequence <= durable.unsureTo);
      if (publication === null || shared === "" || (qos === 2 && mayBeSent)) continue;
      const subscription = deliveryOptionsOf(session, message);
      if (subscription.group === null || !isWanted(subscription.group)) continue;
      dispatcher.redispatch([{ publication, subscription }], session);
      durable.handedOver(message);
      handedOver++;
    }
  }
  return handedOver;
}
