import { wireProtocolOf } from "../../../foundation/base/mod.ts";
import { PacketType, ProtocolError, ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { Connection } from "../connection.ts";
import { Hold } from "../state.ts";

/** Checks input from a connection that has not sent a complete CONNECT yet. */
export function recognizeProtocol(connection: Connection, bytes: Buffer, start: number, end: number): void {
  if (connection.input.partial === null && bytes[start] !== PacketType.connect << 4) {
    const wrong = connection.listener.explainProtocol?.(wireProtocolOf(bytes, start, end), "mqtt") ?? null;
    // [MQTT-3.1.0-1] Rejects other packet types at the first byte. TLS begins like a CONNECT with invalid flags.
    if (wrong !== null || (bytes[start] as number) >> 4 !== PacketType.connect)
      throw new ProtocolError(ReasonCode.protocolError, "MQTT-3.1.0-1", wrong ?? "the first packet is not CONNECT");
  }
  connection.context.pendingConnections.leave(connection);
  if (connection.input.held === 0 && connection.context.turn.isLong) postponeInput(connection);
}

/** Postpones the input, so that a connection burst delays other clients by at most one turn. */
function postponeInput(connection: Connection): void {
  connection.input.hold(Hold.packet);
  connection.context.dependencies.loop.workLater(() => {
    connection.input.release(Hold.packet);
    return true;
  });
}
