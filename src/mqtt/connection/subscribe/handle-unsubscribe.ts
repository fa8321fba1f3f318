import {
  noProperties,
  PacketType,
  parseFilter,
  ProtocolError,
  qualified,
  ReasonCode,
  type UnsubscribePacket,
} from "../../../foundation/protocol/mod.ts";
import type { Session } from "../../session/mod.ts";
import { checkResponseSize } from "../output/check-response-size.ts";
import type { Connection } from "../connection.ts";
import { filtersPerStep } from "./handle-subscribe.ts";
import { nothingDecided, notifyUnsubscribed, unsubscribeThroughHooks } from "./hooked-subscribe.ts";
import { cancelPendingRetained } from "./pending-retained.ts";
import { sendPacket } from "../output/send-packet.ts";
import { yieldToOthers, type PacketSteps } from "../input/packet-steps.ts";

/** Handles UNSUBSCRIBE (MQTT 5.0 section 3.10). Messages in flight are still delivered [MQTT-3.10.4-3]. */
export function* handleUnsubscribe(connection: Connection, session: Session, received: UnsubscribePacket): PacketSteps {
  const { namespace } = connection;
  const sent =
    namespace === null ? received : { ...received, filters: received.filters.map((filter) => namespace.mount(filter)) };
  const { beforeUnsubscribe } = connection.context.dependencies.hooks;
  const { packet, decided } =
    beforeUnsubscribe === null
      ? { packet: sent, decided: nothingDecided }
      : yield* unsubscribeThroughHooks(connection, sent, beforeUnsubscribe);
  // A hook may have disconnected the client.
  if (connection.isOver) return;
  checkResponseSize(connection, packet.filters.length);
  const reasonCodes: ReasonCode[] = [];
  for (const [index, filter] of packet.filters.entries()) {
    if (index > 0 && index % filtersPerStep === 0) yield yieldToOthers;
    reasonCodes.push(decided[index] ?? unsubscribe(connection, session, filter));
  }
  // [MQTT-3.10.4-4] [MQTT-3.10.4-5]
  connection.answer(PacketType.unsuback, packet.packetId, () => {
    sendPacket(connection, { type: "unsuback", packetId: packet.packetId, reasonCodes, properties: noProperties });
    notifyUnsubscribed(connection, packet.filters, reasonCodes);
  });
}

/** Removes one subscription and returns its reason code. */
export function unsubscribe(
  connection: Connection,
  session: Session,
  filter: string,
  how: "unsubscribe" | "withdraw" = "unsubscribe",
): ReasonCode {
  const target = parseFilter(filter);
  if (target === null) {
    // [MQTT-4.7.3-1] [MQTT-4.8.0-1 of 3.1.1] Before 5.0, UNSUBACK cannot report an error.
    if (connection.version !== 5) {
      throw new ProtocolError(ReasonCode.topicFilterInvalid, "MQTT-4.7.3-1", "UNSUBSCRIBE with an invalid filter");
    }
    return ReasonCode.topicFilterInvalid;
  }
  const routed = { ...target, filter: qualified(connection.namespace?.tenant, target.filter) };
  const subscription = session.subscriptions.get(routed);
  if (subscription === null) return ReasonCode.noSubscriptionExisted;
  connection.consumers?.unsubscribe(subscription);
  connection.context.dependencies.sessions.groups.returns[how](session, subscription);
  cancelPendingRetained(connection, subscription);
  connection.context.events?.unsubscribed(connection, filter);
  return ReasonCode.success;
}
