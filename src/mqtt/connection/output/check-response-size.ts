import { variableByteIntegerSize } from "../../../foundation/codec/mod.ts";
import { ProtocolError, ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { Connection } from "../connection.ts";

/**
 * Checks, before any filter is processed, that the SUBACK or UNSUBACK will fit the client's Maximum Packet Size.
 * @throws ProtocolError if it will not [MQTT-3.1.2-24]
 */
export function checkResponseSize({ version, clientPacketSizeMax }: Connection, filters: number): void {
  // Packet identifier, empty properties and one reason code per filter. Only 5.0 clients have a size limit.
  const rest = 3 + filters;
  if (version !== 5 || 1 + variableByteIntegerSize(rest) + rest <= clientPacketSizeMax) return;
  const message = `the response to ${filters} filters exceeds the Maximum Packet Size`;
  throw new ProtocolError(ReasonCode.packetTooLarge, "MQTT-3.1.2-24", message);
}
