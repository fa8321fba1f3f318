import { randomToken } from "../../../foundation/base/mod.ts";
import { encodeForwardedProperties } from "../../../foundation/codec/mod.ts";
import {
  type ConnectPacket,
  isQualified,
  isTopicName,
  ProtocolError,
  ReasonCode,
  type Will,
} from "../../../foundation/protocol/mod.ts";
import { type ArmedWill, isBacklogId, isReservedClientId, neverExpires } from "../../session/mod.ts";
import { Publication } from "../../../storage/store/mod.ts";
import type { Connection } from "../connection.ts";
import type { ClientIdRules } from "../listener-context.ts";
import { SentAliases } from "../output/sent-aliases.ts";
import type { ConnectionSettings } from "../settings.ts";
import { findTopic, refusalOf, strictDollarRefusal } from "../publish/read-publish.ts";

/** The negotiated parameters of a connection. */
export interface ConnectParameters {
  readonly clientId: string;
  /** True if the server assigned the client identifier, which CONNACK then includes. */
  readonly assigned: boolean;
  readonly cleanStart: boolean;
  /** Seconds. */
  readonly keepAlive: number;
  /** Seconds. */
  readonly expirySeconds: number;
  readonly will: ArmedWill | null;
}

/**
 * Applies the server's limits to the parameters of a CONNECT.
 * @throws ProtocolError if the CONNECT must be rejected
 */
export function negotiate(connection: Connection, packet: ConnectPacket, assigned: boolean): ConnectParameters {
  const { settings } = connection.context;
  if (connection.listener.protocolVersions?.includes(packet.version) === false) {
    const message = "a protocol version that the listener does not accept";
    throw new ProtocolError(ReasonCode.unsupportedProtocolVersion, "MQTT-3.1.2-2", message);
  }
  checkClientId(packet, settings);
  const clientId = packet.clientId === "" ? `auto-${randomToken()}` : packet.clientId;
  connection.clientId = clientId;
  checkListenerRules(connection.listener.clientIds, packet.clientId, clientId);
  const impliedExpiry = packet.version === 5 || packet.cleanStart ? 0 : neverExpires;
  const wanted = packet.properties.sessionExpiryInterval ?? impliedExpiry;
  return {
    clientId,
    assigned,
    cleanStart: packet.cleanStart,
    keepAlive: keepAliveOf(packet, settings),
    expirySeconds: Math.min(wanted, settings.sessionExpirySecondsMax),
    will: packet.will === null ? null : armWill(connection, clientId, packet.will),
  };
}

/**
 * @param sent the client identifier in CONNECT
 * @param clientId the sent identifier, or the assigned identifier if the sent identifier is empty
 * @throws ProtocolError if the listener does not accept the identifier
 */
export function checkListenerRules(clientIds: ClientIdRules | undefined, sent: string, clientId: string): void {
  if (clientIds === undefined) return;
  if (clientIds.isRequired && sent === "") {
    throw new ProtocolError(ReasonCode.clientIdentifierNotValid, "MQTT-3.1.3-8", "an empty client identifier");
  }
  if (clientIds.prefixes.length === 0 || clientIds.prefixes.some((prefix) => clientId.startsWith(prefix))) return;
  throw new ProtocolError(ReasonCode.notAuthorized, "MQTT-3.1.4-2", "a client identifier without an allowed prefix");
}

/** The client identifier that authenticators check: the identifier that the client will have if it is accepted. */
export function claimedClientId(connection: Connection, packet: ConnectPacket, terms: ConnectParameters): string {
  if ((connection.listener.clientIds?.source ?? "client") === "client") return terms.clientId;
  return connection.channel.peer.identity ?? packet.userName ?? terms.clientId;
}

/**
 * Replaces the client identifier with the user name, if the listener is configured to.
 * @param userName the authenticated user name
 * @throws ProtocolError if the client has no user name, or the name is not a valid identifier
 */
export function withUserNameAsClientId(
  connection: Connection,
  packet: ConnectPacket,
  terms: ConnectParameters,
  userName: string | null,
): ConnectParameters {
  const { listener, context } = connection;
  const source = listener.clientIds?.source ?? "client";
  if (source === "client") return terms;
  // If anything verifies names, an unverified name could take over the session of a verified user.
  const isUnverifiable = source === "any user name" && context.dependencies.hooks.authenticate === null;
  const clientId = userName ?? (isUnverifiable ? packet.userName : null) ?? "";
  if (clientId === "") throw new ProtocolError(ReasonCode.notAuthorized, "MQTT-3.1.4-2", "a user name is required");
  // The length limit of MQTT 3.1 applies to the identifier in CONNECT only.
  checkClientId({ version: 5, clientId, cleanStart: terms.cleanStart }, context.settings);
  connection.clientId = clientId;
  if (terms.will !== null) terms.will.publication.publisherId = clientId;
  return { ...terms, clientId };
}

/** Applies the client's own limits. They also apply to a CONNACK that rejects the client. */
export function applyClientLimits(connection: Connection, packet: ConnectPacket): void {
  const { maximumPacketSize, receiveMaximum, requestProblemInformation, topicAliasMaximum } = packet.properties;
  if (maximumPacketSize !== undefined) connection.clientPacketSizeMax = maximumPacketSize;
  if (receiveMaximum !== undefined) connection.sendQuota = receiveMaximum;
  if (requestProblemInformation === false) connection.problemInformation = false;
  // [MQTT-3.1.2-26] [MQTT-3.1.2-27]
  const aliases = Math.min(topicAliasMaximum ?? 0, connection.limits.topicAliasMaximum);
  if (aliases > 0 && connection.context.settings.sendsTopicAliases) connection.sentAliases = new SentAliases(aliases);
}

/** @throws ProtocolError 0x85 if the client identifier is not allowed */
export function checkClientId(
  { version, clientId, cleanStart }: Pick<ConnectPacket, "version" | "clientId" | "cleanStart">,
  settings: Pick<ConnectionSettings, "clientIdLimited31" | "clientIdBytesMax">,
): void {
  const { clientIdLimited31, clientIdBytesMax } = settings;
  const refuse = (rule: string, message: string): never => {
    throw new ProtocolError(ReasonCode.clientIdentifierNotValid, rule, message);
  };
  if (clientId === "") {
    // 3.1 has no assigned identifiers, and 3.1.1 has them only for clean sessions [MQTT-3.1.3-8 of 3.1.1].
    if (version === 3) refuse("3.1 of MQTT 3.1", "an empty client identifier");
    if (version === 4 && !cleanStart) refuse("MQTT-3.1.3-8", "an empty client identifier without clean session");
  }
  if (isReservedClientId(clientId) || isBacklogId(clientId) || isQualified(clientId))
    refuse("MQTT-3.1.3-8", "a client identifier that is reserved for the server");
  // [MQTT-1.5.4-2] Only a hook can set such an identifier; the codec rejects it in a CONNECT.
  if (clientId.includes("\0")) refuse("MQTT-1.5.4-2", "a client identifier that contains U+0000");
  // The length is limited because the identifier is kept with each of the client's messages.
  if (clientId.length > clientIdBytesMax || Buffer.byteLength(clientId) > clientIdBytesMax) {
    refuse("MQTT-3.1.3-5", `a client identifier of more than ${clientIdBytesMax} bytes`);
  }
  if (version === 3 && clientIdLimited31 && clientId.length > 23) {
    refuse("3.1 of MQTT 3.1", "a client identifier of more than 23 characters");
  }
}

/** Returns the Keep Alive to enforce, in seconds. In MQTT 5.0 the server may override the client's value. */
function keepAliveOf(packet: ConnectPacket, settings: ConnectionSettings): number {
  const { keepAliveMin: min, keepAliveMax: max, strictKeepAlive } = settings;
  const wanted = packet.keepAlive;
  // Before 5.0, CONNACK cannot carry a different value, and has no return code for this case. mosquitto uses this code.
  if (packet.version !== 5) {
    if (!strictKeepAlive || (wanted > 0 && wanted <= max)) return wanted;
    const message = `a Keep Alive of ${wanted} seconds; max_keep_alive requires 1 to ${max}`;
    throw new ProtocolError(ReasonCode.clientIdentifierNotValid, "3.1.2.10", message);
  }
  if (wanted === 0) return max === 0xffff && !strictKeepAlive ? 0 : max;
  return Math.min(Math.max(wanted, min), max);
}

/**
 * Validates the will of a CONNECT (MQTT 5.0 section 3.1.2.5) like a PUBLISH, and prepares it for publication.
 * @returns null if the will is dropped
 * @throws ProtocolError if the CONNECT must be rejected
 */
function armWill(connection: Connection, clientId: string, will: Will): ArmedWill | null {
  const { limits, context } = connection;
  const refuse = (reasonCode: ReasonCode, rule: string, message: string): never => {
    throw new ProtocolError(reasonCode, rule, message);
  };
  // [MQTT-3.2.2-12] [MQTT-3.2.2-13]
  if (will.qos > limits.maximumQos) refuse(ReasonCode.qosNotSupported, "MQTT-3.2.2-12", `a will with QoS ${will.qos}`);
  if (will.retain && !limits.retainAvailable) {
    refuse(ReasonCode.retainNotSupported, "MQTT-3.2.2-13", "a will with RETAIN");
  }
  const { willPayloadBytesMax } = context.settings;
  if (will.payload.length > willPayloadBytesMax) {
    refuse(ReasonCode.packetTooLarge, "3.1.3.4", `a will payload of more than ${willPayloadBytesMax} bytes`);
  }
  if (!isTopicName(will.topic))
    return refuse(ReasonCode.topicNameInvalid, "MQTT-4.7.1-1", "the will topic is not valid");
  const name = Buffer.from(will.topic);
  const topic = findTopic(connection, name, 0, name.length);
  const refusal = refusalOf(connection, topic);
  // A bridge with `/` in its client identifier has such a will, and must still connect.
  if (refusal === strictDollarRefusal) return null;
  if (refusal !== null && context.settings.dropsDeniedWills && will.topic.startsWith("$")) return null;
  if (refusal !== null) refuse(ReasonCode.topicNameInvalid, "4.7.2", refusal.reason);
  const publication = new Publication({
    topic,
    payload: will.payload,
    properties: encodeForwardedProperties(will.properties),
    qos: will.qos,
    retain: will.retain,
    messageExpiryInterval: will.properties.messageExpiryInterval ?? -1,
    receivedAt: context.turn.now,
    publisherId: clientId,
  });
  return { publication, delaySeconds: will.properties.willDelayInterval ?? 0 };
}
