import type { Socket } from "node:net";
import type { Peer } from "../../foundation/base/mod.ts";
import type { Accept } from "./listening-socket.ts";
import { AdoptedChannel, listenToSocket } from "./node-channel.ts";
import { writerOf } from "./socket-writer.ts";
import type { Turn } from "./turn.ts";

/** Options of {@link adoptSocket}. */
export interface AdoptOptions {
  readonly turn: Turn;
  readonly accept: Accept;
  /** The largest TLS record that several packets share. */
  readonly tlsBatchBytes?: number | undefined;
}

/**
 * Creates a channel from a socket that did not come from `listenNode`, for example after a PROXY header or a TLS
 * handshake. The socket is destroyed if `accept` rejects it.
 */
export function adoptSocket(socket: Socket, peer: Peer, { turn, accept, tlsBatchBytes }: AdoptOptions): void {
  const overUnix = peer.address === "unix";
  const channel = new AdoptedChannel(socket, turn, overUnix, writerOf(socket, "mqtt", tlsBatchBytes));
  channel.setPeer(peer);
  // Resume first, because `accept` may pause the socket.
  socket.resume();
  const owner = accept(channel);
  if (owner === null) {
    socket.destroy();
    return;
  }
  channel.owner = owner;
  listenToSocket(socket, channel);
}
