import { type Answer, encodePacket, packetSize, trimProperties, writePacket } from "../../../foundation/codec/mod.ts";
import { PacketType } from "../../../foundation/protocol/mod.ts";
import { chunkBytes } from "../../../network/transport/mod.ts";
import type { Connection } from "../connection.ts";

/**
 * Sends a packet, without the explanations that its client does not accept. PUBLISH and plain acknowledgements have
 * faster paths.
 * @returns false if the client's protocol version lacks the reason code, or the packet is too large [MQTT-3.1.2-24]
 */
export function sendPacket(connection: Connection, whole: Answer | { readonly type: "pingresp" }): boolean {
  const { version, clientPacketSizeMax: packetSizeMax, problemInformation, channel } = connection;
  const hasProperties = version === 5 && whole.type !== "pingresp";
  const packet = hasProperties ? trimProperties(whole, { packetSizeMax, problemInformation }) : whole;
  const size = packetSize(packet, version);
  if (size === 0 || (version === 5 && size > packetSizeMax)) return false;
  const { turn, statistics } = connection.context;
  const type = PacketType[packet.type];
  statistics.packetsSent[type] = (statistics.packetsSent[type] as number) + 1;
  statistics.bytesSent += size;
  if (size > chunkBytes) turn.appendOwned(channel, encodePacket(packet, version));
  else {
    const offset = turn.reserve(size);
    writePacket(turn.bytes, turn.at, packet, version);
    turn.append(channel, offset, size);
  }
  return true;
}
