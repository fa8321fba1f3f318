import type { ConnectPacket } from "../../../foundation/protocol/mod.ts";
import { Limit } from "../../session/mod.ts";
import type { ConnectionContext } from "../context.ts";

/** Maximum size of a CONNECT in bytes. It bounds unauthenticated clients even if later packets may be larger. */
export const connectSizeMax: number = 1024 * 1024;

/** Allowance for data that follows the CONNECT in the same read. */
const trailingBytesMax = 64 * 1024;

/** Memory overhead of a decoded User Property, which has only five bytes of overhead on the wire. */
const userPropertyBytes = 72;

/** Returns the memory that a decoded CONNECT of `size` bytes uses while it is pending. */
export function connectBytesOf({ properties, will }: ConnectPacket, size: number): number {
  const pairs = (properties.userProperties?.length ?? 0) + (will?.properties.userProperties?.length ?? 0);
  return size + pairs * userPropertyBytes;
}

/**
 * Reserves `more` bytes for an unauthenticated client, or releases them if negative. Returns false if a limit is
 * exceeded. `unread` is the size of the client's incomplete CONNECT or WebSocket message.
 */
export function reserveConnectBytes(
  { statistics, settings }: ConnectionContext,
  more: number,
  unread: number,
): boolean {
  statistics.pendingConnectBytes += more;
  if (more <= 0) return true;
  const full =
    statistics.pendingConnectBytes + statistics.otherShards.pendingConnectBytes > settings.pendingConnectBytesMax;
  if (!full && unread <= connectSizeMax + trailingBytesMax) return true;
  statistics.connectionsRefused++;
  statistics.reached(full ? Limit.unfinishedConnects : Limit.packetSize);
  return false;
}
