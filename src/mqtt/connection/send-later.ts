import { PacketType } from "../../foundation/protocol/mod.ts";
import type { Subscription } from "../router/mod.ts";
import { DropReason, PublishFlag } from "../session/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import type { Connection } from "./connection.ts";
import type { PendingAcks } from "./pending-acks.ts";

/** Implements `ClientWriter.sendLater`: sends or buffers a QoS 0 message for a congested client. */
export function sendLater(
  connection: Connection,
  acks: PendingAcks | null,
  publication: Publication,
  subscription: Subscription,
  retain: boolean,
): boolean {
  const { connackWaits, live, context, session } = connection;
  const flags = retain ? PublishFlag.retain : 0;
  if (connackWaits) return acks !== null && sendAfterConnack(connection, acks, { publication, subscription, flags });
  if (live?.state === "holding") return connection.holdLive(publication, subscription, retain);
  if (!context.reserve.lend(connection)) return false;
  session?.sent(connection.sendPublish(publication, subscription, flags, 0), publication);
  return true;
}

/** A QoS 0 message for one client. */
interface Delivery {
  readonly publication: Publication;
  readonly subscription: Subscription;
  /** See `ClientWriter.sendPublish`. */
  readonly flags: number;
}

/**
 * Queues a message after a CONNACK that waits for a commit [MQTT-3.2.0-1]. Hooks or the application may already have
 * subscribed the client. Returns false if the per-client output limit is reached.
 */
function sendAfterConnack(connection: Connection, acks: PendingAcks, delivery: Delivery): boolean {
  const { session, context } = connection;
  const { subscription, flags } = delivery;
  const bytes = acks.messageBytes + delivery.publication.keptBytes;
  if (session === null || bytes > context.settings.outputBytesMax) return false;
  acks.messageBytes = bytes;
  const publication = delivery.publication.keep();
  const write = (): void => {
    // [MQTT-3.3.2-5]
    if (publication.secondsLeft(context.turn.now) === 0) session.drop(DropReason.expired, publication);
    else session.sent(connection.sendPublish(publication, subscription, flags, 0), publication);
  };
  acks.add({ ticket: 0, type: PacketType.publish, packetId: 0, reasonCode: 0, write, next: null });
  return true;
}
