import type { IncomingMessage, RequestListener, Server } from "node:http";
import { nodeHttp } from "../../../foundation/base/mod.ts";
import type { Socket } from "node:net";
import type { KeyOwner } from "./api-keys.ts";

/** The account of commands that have proved access to the data directory. No key or login can have this name. */
export const localOwner: KeyOwner = { name: "(local)", role: "admin" };

/** The connections of commands on the broker's machine. They bypass the listener with its TLS and PROXY protocol. */
export class LocalCommands {
  readonly #sockets = new WeakSet<Socket>();

  /** True if the request came through {@link serve}. */
  has({ socket }: IncomingMessage): boolean {
    return this.#sockets.has(socket);
  }

  /** Serves a connection with the routes of `server`. The caller has authenticated the peer, and closes the socket. */
  serve(socket: Socket, server: Server, maxHeaderSize: number): void {
    this.#sockets.add(socket);
    const handle: RequestListener = (request, response) => void server.emit("request", request, response);
    nodeHttp().createServer({ maxHeaderSize }, handle).emit("connection", socket);
  }
}
