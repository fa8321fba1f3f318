import { type DisconnectPacket, ProtocolError, ReasonCode } from "../../foundation/protocol/mod.ts";
import type { Session } from "../session/mod.ts";
import type { Connection } from "./connection.ts";
import { closeConnection } from "./close.ts";

/** DISCONNECT from the client (MQTT 5.0 section 3.14). */
export function handleDisconnect(connection: Connection, session: Session, packet: DisconnectPacket): void {
  const expiry = packet.properties.sessionExpiryInterval;
  if (expiry !== undefined) {
    // Section 3.14.2.2.2: an expiry of 0 cannot be raised. Such a DISCONNECT is invalid, so the will is published.
    if (session.expirySeconds === 0 && expiry !== 0) {
      throw new ProtocolError(
        ReasonCode.protocolError,
        "3.14.2.2.2",
        "DISCONNECT raises a Session Expiry Interval that was 0",
      );
    }
    // The interval granted in CONNACK still applies if the limit has since been lowered.
    const expiryMax = Math.max(session.expirySeconds, connection.context.settings.sessionExpirySecondsMax);
    session.expirySeconds = Math.min(expiry, expiryMax);
  }
  // [MQTT-3.14.4-3] In 3.1 and 3.1.1 every DISCONNECT is a normal disconnection.
  if (packet.reasonCode === ReasonCode.normalDisconnection) session.will = null;
  closeConnection(connection, null, undefined, packet);
}
