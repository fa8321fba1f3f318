import type { Socket } from "node:net";
import type { Peer } from "../../foundation/base/mod.ts";
import { endpointOf } from "../transport/mod.ts";
import type { PendingHandshakes, PendingHandshake } from "./pending-handshakes.ts";

/** A socket during its handshakes. Each stage adds information about the peer. */
export interface IncomingConnection {
  /** The socket of the next stage: TCP at first, then TLS over it. */
  readonly socket: Socket;
  readonly peer: Peer;
  readonly handshake: PendingHandshake;
}

/** One handshake stage. The last stage wraps the socket in a channel. */
export type Stage = (connection: IncomingConnection) => void;

/**
 * Registers a newly accepted socket as a pending handshake. If the limit is reached, closes it and returns null.
 * @param overUnix true if the server listens on a Unix socket
 */
export function receive(socket: Socket, handshakes: PendingHandshakes, overUnix: boolean): IncomingConnection | null {
  const peer: Peer = { ...endpointOf(socket, overUnix), proxy: null, tls: null, certificate: null, identity: null };
  // A reset emits an error, which would crash the process if no listener were attached yet.
  socket.on("error", () => {});
  const handshake = handshakes.enter(
    () => `${peer.address}:${peer.port}`,
    () => socket.destroy(),
  );
  if (handshake === null) return null;
  socket.once("close", () => handshake.over());
  return { socket, peer, handshake };
}
