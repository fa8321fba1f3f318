import { connackSize } from "../../../foundation/codec/mod.ts";
import {
  type ConnackPacket,
  type ConnectPacket,
  localName,
  PacketType,
  type Properties,
  ProtocolError,
  ReasonCode,
} from "../../../foundation/protocol/mod.ts";
import type { Connection } from "../connection.ts";
import type { ConnectParameters } from "./negotiate.ts";
import { sendPacket } from "../output/send-packet.ts";
import { Hold } from "../state.ts";

/** The largest Remaining Length. Paho Python treats a larger Maximum Packet Size as a malformed CONNACK. */
const announcedPacketSizeMax = 268_435_455;

/** The largest packet that MQTT can encode: that Remaining Length and a fixed header of five bytes. */
const protocolPacketSizeMax = announcedPacketSizeMax + 5;

/**
 * Builds the CONNACK that accepts a client.
 * @param packet the CONNECT as the client sent it
 * @param data the final data of enhanced authentication, or null
 * @throws ProtocolError if the CONNACK exceeds the client's Maximum Packet Size
 */
export function makeConnack(
  connection: Connection,
  packet: ConnectPacket,
  terms: ConnectParameters,
  data: Buffer | null,
): ConnackPacket {
  const connack: ConnackPacket = {
    type: "connack",
    sessionPresent: false,
    reasonCode: ReasonCode.success,
    properties: packet.version === 5 ? connackProperties(connection, packet, terms, data) : {},
  };
  // [MQTT-3.1.2-24] A client that cannot receive this CONNACK cannot be served.
  if (connackSize(connack, packet.version) > connection.clientPacketSizeMax) {
    throw new ProtocolError(ReasonCode.packetTooLarge, "MQTT-3.1.2-24", "CONNACK exceeds the Maximum Packet Size");
  }
  return connack;
}

/** Returns the CONNACK properties (section 3.2.2.3), omitting those that have their default value. */
function connackProperties(
  connection: Connection,
  packet: ConnectPacket,
  terms: ConnectParameters,
  data: Buffer | null,
): Properties {
  const { limits } = connection;
  const properties: Properties = {};
  // Section 3.2.2.3.6: without the property, only the protocol limits the size.
  if (limits.packetSizeMax < protocolPacketSizeMax) {
    properties.maximumPacketSize = Math.min(limits.packetSizeMax, announcedPacketSizeMax);
  }
  // [MQTT-4.12.0-5]
  if (connection.enhanced !== null) properties.authenticationMethod = connection.enhanced.method;
  if (data !== null) properties.authenticationData = data;
  // [MQTT-3.1.3-7] [MQTT-3.2.2-16]
  if (terms.assigned) properties.assignedClientIdentifier = localName(terms.clientId);
  if (terms.keepAlive !== packet.keepAlive) properties.serverKeepAlive = terms.keepAlive;
  if (terms.expirySeconds !== (packet.properties.sessionExpiryInterval ?? 0)) {
    properties.sessionExpiryInterval = terms.expirySeconds;
  }
  if (limits.receiveMaximum < 0xffff) properties.receiveMaximum = limits.receiveMaximum;
  // [MQTT-3.2.2-9]
  if (limits.maximumQos < 2) properties.maximumQos = limits.maximumQos as 0 | 1;
  if (limits.topicAliasMaximum > 0) properties.topicAliasMaximum = limits.topicAliasMaximum;
  if (!limits.retainAvailable) properties.retainAvailable = false;
  if (!limits.wildcardSubscriptionAvailable) properties.wildcardSubscriptionAvailable = false;
  if (!limits.subscriptionIdentifierAvailable) properties.subscriptionIdentifierAvailable = false;
  if (!limits.sharedSubscriptionAvailable) properties.sharedSubscriptionAvailable = false;
  return properties;
}

/** Sends CONNACK once the session and its will are committed. All other output waits until then. */
export function sendConnackWhenStored(connection: Connection, connack: ConnackPacket): void {
  connection.input.hold(Hold.connack);
  connection.answer(PacketType.connack, 0, () => {
    sendPacket(connection, connack);
    connection.input.release(Hold.connack);
  });
}
