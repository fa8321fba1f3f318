import { PacketType, ProtocolError, ReasonCode } from "../../foundation/protocol/mod.ts";
import type { Connection } from "./connection.ts";
import { Hold } from "./state.ts";

/** [MQTT-3.1.0-1] Rejects other packet types at the first byte, without waiting for the whole packet. */
function checkFirstByte(first: number): void {
  if (first >> 4 === PacketType.connect) return;
  throw new ProtocolError(ReasonCode.protocolError, "MQTT-3.1.0-1", "the first packet is not CONNECT");
}

/** Checks input from a connection that has not sent a complete CONNECT yet. */
export function recognizeProtocol(connection: Connection, first: number): void {
  if (connection.partial === null) checkFirstByte(first);
  connection.context.pendingConnections.leave(connection);
  if (connection.held === 0 && connection.context.turn.isLong) postponeInput(connection);
}

/** Postpones the input, so that a connection burst delays other clients by at most one turn. */
function postponeInput(connection: Connection): void {
  connection.hold(Hold.packet);
  connection.context.dependencies.loop.workLater(() => {
    connection.release(Hold.packet);
    return true;
  });
}
