import type { ConnectPacket } from "../../foundation/protocol/mod.ts";
import { Limit } from "../session/mod.ts";
import type { Connection } from "./connection.ts";
import type { ConnectionContext } from "./context.ts";
import { abortConnect } from "./close.ts";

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

/** Returns the bytes buffered for a client that is not accepted yet: its CONNECT and any unprocessed input. */
function pendingConnectBytesOf({ session, isOver, connectBytes, partial }: Connection): number {
  if (session !== null || isOver) return 0;
  return connectBytes + (partial?.bytes.length ?? 0);
}

/** Enforces the per-connection and broker-wide memory limits for unauthenticated clients. */
export function notePendingConnection(connection: Connection): void {
  const bytes = pendingConnectBytesOf(connection);
  const more = bytes - connection.pendingConnectBytes;
  connection.pendingConnectBytes = bytes;
  if (reserveConnectBytes(connection.context, more, connection.partial?.bytes.length ?? 0)) return;
  abortConnect(connection, "too much data before authentication");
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
  statistics.reached(full ? Limit.connectBytes : Limit.packetSize);
  return false;
}
