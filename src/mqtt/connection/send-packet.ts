import { PacketType } from "../../foundation/protocol/mod.ts";
import { chunkBytes } from "../../network/transport/mod.ts";
import type { Connection } from "./connection.ts";

/** Sends a packet of `size` bytes, which `encode` writes. PUBLISH and plain acknowledgements have faster paths. */
export function sendPacket(
  connection: Connection,
  type: PacketType,
  size: number,
  encode: (target: Buffer, at: number) => number,
): void {
  const { turn, statistics } = connection.context;
  statistics.packetsSent[type] = (statistics.packetsSent[type] as number) + 1;
  statistics.bytesSent += size;
  if (size > chunkBytes) {
    const owned = Buffer.allocUnsafeSlow(size);
    encode(owned, 0);
    turn.appendOwned(connection.channel, owned);
    return;
  }
  const offset = turn.reserve(size);
  encode(turn.bytes, turn.at);
  turn.append(connection.channel, offset, size);
}

/** Sends PINGRESP. */
export function sendPingresp(connection: Connection): void {
  sendPacket(connection, PacketType.pingresp, 2, writePingresp);
}

function writePingresp(target: Buffer, at: number): number {
  target[at] = PacketType.pingresp << 4;
  target[at + 1] = 0;
  return at + 2;
}
