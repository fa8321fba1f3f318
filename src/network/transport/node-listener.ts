import { createServer, type Socket, type SocketConstructorOpts } from "node:net";
import { runtimeName } from "../../foundation/base/mod.ts";
import type { ListeningSocket, ListenOptions } from "./listening-socket.ts";
import { ChannelSocket, listenToSocket, NodeChannel } from "./node-channel.ts";
import { listenWith } from "./server-listener.ts";
import { socketOptions } from "./socket-options.ts";

/** The read mode. `area`: all sockets read into one buffer. `stream`: Node.js allocates a buffer per read. */
export type NodeStatus = "area" | "stream";

/** Options of {@link listenNode}. */
export interface NodeListenOptions extends ListenOptions {
  /** Default `area`, with an automatic fallback to `stream` if the runtime does not support it. */
  readonly reading?: NodeStatus;
}

/** Maximum bytes per read. */
const receiveBytes = 64 * 1024;

/** An undocumented part of Node's socket. The code falls back if it is missing. */
interface SocketWithHandle {
  _handle: { readonly fd?: number } | null;
}

/**
 * Listens with node:net.
 * @throws AkasaError `address_in_use`, `address_not_available`, `permission_denied`
 */
export async function listenNode(options: NodeListenOptions): Promise<ListeningSocket> {
  // Reading into one area relies on internals of Node.js. Under Bun such a socket would never receive anything.
  const reading = options.reading ?? (runtimeName() === "Node.js" ? "area" : "stream");
  const area = Buffer.allocUnsafeSlow(receiveBytes);
  const onread = { buffer: area, callback: receivedInArea };
  const server = createServer({ ...socketOptions, pauseOnConnect: reading === "area" });
  server.on("connection", (accepted) => {
    const socket = reading === "area" ? (readIntoArea(accepted, onread) ?? accepted) : accepted;
    // Resume first, because `accept` may pause the socket.
    if (socket === accepted) socket.resume();
    open(socket, options);
  });
  return listenWith(server, options.address, options.reusePort ?? false);
}

function open(socket: Socket, { address, turn, accept }: NodeListenOptions): void {
  const channel = new NodeChannel(socket, turn, address.kind === "unix");
  (socket as ChannelSocket).channel = channel;
  const owner = accept(channel);
  if (owner === null) {
    socket.destroy();
    return;
  }
  channel.owner = owner;
  if (!(socket instanceof ChannelSocket)) listenToSocket(socket, channel);
}

/**
 * Moves an accepted socket's handle to a socket that reads into `onread.buffer`, so reads allocate nothing and idle
 * connections hold no buffer. Node.js offers `onread` only for outgoing sockets. See
 * docs/decisions/0003-one-receive-area.md. Returns null if the handle is unavailable.
 */
function readIntoArea(accepted: Socket, onread: NonNullable<SocketConstructorOpts["onread"]>): Socket | null {
  const holder = accepted as unknown as SocketWithHandle;
  const handle = holder._handle;
  if (handle === null || typeof handle !== "object") return null;
  holder._handle = null;
  const options = { handle, allowHalfOpen: true, onread } as unknown as SocketConstructorOpts;
  const socket = new ChannelSocket(options);
  accepted.destroy();
  return socket;
}

/** The read callback, shared by all sockets. `this` is the socket. */
function receivedInArea(this: unknown, length: number, area: Uint8Array): boolean {
  (this as ChannelSocket).channel?.received(area as Buffer, length);
  return true;
}
