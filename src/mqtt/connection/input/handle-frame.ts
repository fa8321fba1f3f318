import {
  checkFlags,
  decodeAck,
  decodeAuth,
  decodeDisconnect,
  decodeSubscribe,
  decodeUnsubscribe,
} from "../../../foundation/codec/mod.ts";
import { PacketType, ProtocolError, ReasonCode } from "../../../foundation/protocol/mod.ts";
import { Limit, type Session, type SessionClaims, takePuback, takePubcomp, takePubrec } from "../../session/mod.ts";
import type { Connection } from "../connection.ts";
import { handleAuth, handleHandshake } from "../handshake/handle-auth.ts";
import { handleConnect } from "../handshake/handle-connect.ts";
import { handleDisconnect } from "../handle-disconnect.ts";
import { handlePublish } from "../publish/handle-publish.ts";
import { handleSubscribe } from "../subscribe/handle-subscribe.ts";
import { handleUnsubscribe } from "../subscribe/handle-unsubscribe.ts";
import { sendPacket } from "../output/send-packet.ts";
import { Hold } from "../state.ts";
import { awaitResult, handleInSteps, type PacketSteps, yieldToOthers } from "./packet-steps.ts";
import { handleInOrder } from "../subscribe/waiting-subscribes.ts";

/** Size of the largest SUBSCRIBE or UNSUBSCRIBE that is handled without yielding first: a few hundred filters. */
const immediateBytesMax = 8 * 1024;

/** `Router.effort` after which the clock is checked; takes less than a millisecond. */
const effortPerClockCheck = 1024;

/**
 * Turn length in milliseconds after which packets that follow a costly message are postponed. With a smaller value, a
 * burst to a thousand subscribers would be split over more turns, each of which needs a write per subscriber.
 */
const costlyMilliseconds = 25;

/**
 * Handles one packet: `first` is its first byte, and the body is `bytes[start..end)`.
 * @throws ProtocolError if the packet is invalid or unexpected
 */
export function handleFrame(connection: Connection, first: number, bytes: Buffer, start: number, end: number): void {
  const type = (first >> 4) as PacketType;
  const received = connection.context.statistics.packetsReceived;
  received[type] = (received[type] as number) + 1;
  connection.context.dependencies.journal.begin();
  const session = connection.session;
  if (session === null) {
    if (connection.enhanced !== null) {
      handleHandshake(connection, first, bytes.subarray(start, end));
      return;
    }
    // [MQTT-3.1.0-1]
    if (type !== PacketType.connect) {
      throw new ProtocolError(ReasonCode.protocolError, "MQTT-3.1.0-1", "the first packet is not CONNECT");
    }
    handleConnect(connection, first, bytes, start, end);
    return;
  }
  if (type === PacketType.publish) {
    const { claims, router } = connection.context.dependencies;
    handlePublish(connection, session, first, bytes, start, end);
    if (claims !== null) waitForShards(connection, claims);
    if (router.effort >= effortPerClockCheck) yieldIfTurnIsLong(connection);
    if (connection.context.hookBudget.isSpent && connection.phase === "open") connection.input.rest();
    return;
  }
  // The other packets concern the session, which now belongs to the new connection.
  if (connection.leftover !== null && type !== PacketType.disconnect) return;
  checkFlags(first, connection.version);
  if (type >= PacketType.puback && type <= PacketType.pubcomp) handleAck(connection, session, type, bytes, start, end);
  else handleOther(connection, session, type, bytes.subarray(start, end));
}

/** Stops reading from the publisher while too much data is in transit to another shard. */
function waitForShards(connection: Connection, claims: SessionClaims): void {
  const drained = claims.drained(connection.clientId);
  if (drained === null || connection.phase !== "open" || (connection.input.held & Hold.publish) !== 0) return;
  connection.context.statistics.reached(Limit.shardWaiting);
  connection.input.keepAliveWhileWaiting();
  handleInSteps(connection, awaitResult(drained), Hold.shards);
}

/** Postpones the publisher's next packets if costly messages have made the turn long. */
function yieldIfTurnIsLong(connection: Connection): void {
  const { dependencies, turn } = connection.context;
  dependencies.router.effort = 0;
  if (turn.elapsed >= costlyMilliseconds && connection.phase === "open") connection.input.rest();
}

function handleOther(connection: Connection, session: Session, type: PacketType, body: Buffer): void {
  switch (type) {
    case PacketType.subscribe:
    case PacketType.unsubscribe:
      handleFilters(connection, session, type, body);
      return;
    case PacketType.pingreq:
      // [MQTT-3.12.4-1]
      if (body.length > 0) throw new ProtocolError(ReasonCode.malformedPacket, "3.12.1", "PINGREQ with a body");
      sendPacket(connection, { type: "pingresp" });
      return;
    case PacketType.disconnect:
      handleDisconnect(connection, session, decodeDisconnect(body, 0, body.length, connection.version));
      return;
    case PacketType.connect:
      // [MQTT-3.1.0-2]
      throw new ProtocolError(ReasonCode.protocolError, "MQTT-3.1.0-2", "a second CONNECT");
    default:
      handleAuth(connection, session, decodeAuth(body, 0, body.length));
  }
}

/** Handles SUBSCRIBE or UNSUBSCRIBE. */
function handleFilters(connection: Connection, session: Session, type: PacketType, body: Buffer): void {
  const stepsOf = (bytes: Buffer): PacketSteps =>
    type === PacketType.subscribe
      ? handleSubscribe(connection, session, decodeSubscribe(bytes, 0, bytes.length, connection.version))
      : handleUnsubscribe(connection, session, decodeUnsubscribe(bytes, 0, bytes.length, connection.version));
  // A burst of subscribing clients must not delay other clients more than one large packet does.
  const isLate = body.length > immediateBytesMax || (type === PacketType.subscribe && connection.context.turn.isLong);
  handleInOrder(connection, isLate ? afterOthers(stepsOf, Buffer.from(body)) : stepsOf(body), body.length);
}

function* afterOthers(stepsOf: (body: Buffer) => PacketSteps, body: Buffer): PacketSteps {
  yield yieldToOthers;
  yield* stepsOf(body);
}

function handleAck(
  connection: Connection,
  session: Session,
  type: PacketType,
  bytes: Buffer,
  start: number,
  end: number,
): void {
  const ack = connection.context.ackFrame;
  decodeAck(ack, type, bytes, start, end, connection.version);
  const packetId = ack.packetId;
  switch (type) {
    case PacketType.puback:
      takePuback(session, packetId, ack.reasonCode);
      if (connection.consumers !== null) connection.consumers.puback(packetId, ack.reasonCode);
      break;
    case PacketType.pubrec: {
      const code = takePubrec(session, packetId, ack.reasonCode);
      // PUBREL lets the client forget the identifier, so the PUBREC must be committed first.
      if (code !== null) connection.acknowledge(PacketType.pubrel, packetId, code);
      break;
    }
    case PacketType.pubrel: {
      // Section 3.7.2.1: an unknown identifier gets an error code, but does not close the connection.
      if (session.release(packetId)) connection.acknowledge(PacketType.pubcomp, packetId, ReasonCode.success);
      else connection.acknowledgeAgain(PacketType.pubcomp, packetId, ReasonCode.packetIdentifierNotFound);
      return;
    }
    default:
      takePubcomp(session, packetId);
  }
  // [MQTT-3.3.4-9] The client can be sent more messages now.
  if (session.queued > 0 || connection.pendingRetained !== null) connection.pump();
  else if (connection.consumers !== null) connection.consumers.pump();
  connection.context.dependencies.sessions.groups.backlogs.onRoom(session);
}
