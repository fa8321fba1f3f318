import { Socket } from "node:net";
import { type Peer, runImmediately, unmappedAddress } from "../../foundation/base/mod.ts";
import { Channel } from "./channel.ts";
import { copiedBelow, copyOf, type SocketWriter } from "./socket-writer.ts";
import type { Turn } from "./turn.ts";

/**
 * A socket that passes its events directly to its channel. Avoiding listeners saves a few hundred bytes per connection.
 */
export class ChannelSocket extends Socket {
  channel: NodeChannel | null = null;

  override emit(event: string | symbol, ...values: unknown[]): boolean {
    return reportEvent(this.channel, event, values[0]) || super.emit(event, ...(values as []));
  }
}

/** Passes a socket event to the channel. Returns true if the event needs no other listener. */
export function reportEvent(channel: NodeChannel | null, event: string | symbol, value: unknown): boolean {
  switch (event) {
    case "drain":
      channel?.drained();
      return true;
    case "end":
      channel?.ended();
      return false;
    case "error":
      channel?.closed((value as NodeJS.ErrnoException).code ?? String(value));
      return true;
    case "close":
      channel?.closed(null);
      return false;
    default:
      return false;
  }
}

/** A {@link Channel} over node:net: TCP and Unix sockets. */
export class NodeChannel extends Channel {
  readonly #socket: Socket;
  readonly #turn: Turn;
  readonly #overUnix: boolean;
  /** False only if the socket has no pending output. */
  #waiting = false;
  #congested = false;
  #paused = false;
  /** True if FIN arrived while input was paused. A Node.js stream reports the end even when paused. */
  #endWaits = false;
  #closed = false;

  constructor(socket: Socket, turn: Turn, overUnix: boolean) {
    super();
    this.#socket = socket;
    this.#turn = turn;
    this.#overUnix = overUnix;
  }

  protected get writer(): SocketWriter {
    return this.#socket;
  }

  protected describePeer(): Peer {
    const nothing = { proxy: null, tls: null, certificate: null, identity: null };
    return { ...endpointOf(this.#socket, this.#overUnix), ...nothing };
  }

  get waitingBytes(): number {
    // Called for every delivery, so query the socket only while it may have pending output.
    if (!this.#waiting) return this.largeBytes;
    const bytes = this.writer.writableLength;
    this.#waiting = bytes > 0;
    return bytes + this.largeBytes;
  }

  pause(): void {
    this.#paused = true;
    this.#socket.pause();
  }

  resume(): void {
    this.#paused = false;
    this.#socket.resume();
    // Defer the end, as the socket would, because the owner still has earlier bytes to process.
    if (this.#endWaits) runImmediately(() => this.#endWaits && this.ended());
  }

  end(): void {
    if (this.ending) return;
    this.ending = true;
    this.#socket.resume();
    if (this.outFirst < 0) this.#turn.visit(this);
  }

  destroy(): void {
    this.ending = true;
    this.#socket.destroy();
  }

  write(bytes: Buffer): boolean {
    const socket = this.#socket;
    if (this.#closed || socket.destroyed) return true;
    const { writer } = this;
    const idle = !this.#waiting || writer.writableLength === 0;
    // Copy a small write that must wait. Otherwise a peer that does not read would pin 64 KB per packet.
    const copied = !idle && bytes.length < copiedBelow;
    if (!writer.write(copied ? copyOf(bytes) : bytes)) this.#congested = true;
    // If nothing is pending, the kernel took all the bytes and the buffer is free.
    this.#waiting = writer.writableLength > 0;
    // OpenSSL consumes the bytes during the call, as long as no earlier output is pending.
    return copied || !this.#waiting || (idle && writer !== socket);
  }

  afterTurn(): void {
    if (!this.ending || this.#socket.destroyed) return;
    this.writer.flush?.();
    this.#socket.end();
  }

  /** This method and the following ones handle the socket's events. */
  received(bytes: Buffer, length: number): void {
    if (this.#closed || this.ending) return;
    this.owner.onBytes(bytes, 0, length);
    this.#turn.inputDone();
  }

  drained(): void {
    if (!this.#congested || this.#closed) return;
    this.#congested = false;
    this.notifyDrained();
  }

  ended(): void {
    this.#endWaits = this.#paused;
    if (!this.#closed && !this.#paused) this.owner.onEnded();
  }

  closed(cause: string | null): void {
    if (this.#closed) return;
    this.#closed = true;
    this.large = null;
    this.owner.onClosed(cause);
  }
}

/** A {@link Channel} whose socket may use TLS. */
export class AdoptedChannel extends NodeChannel {
  readonly #writer: SocketWriter;

  constructor(socket: Socket, turn: Turn, overUnix: boolean, writer: SocketWriter) {
    super(socket, turn, overUnix);
    this.#writer = writer;
  }

  protected override get writer(): SocketWriter {
    return this.#writer;
  }
}

/** Forwards the events of an ordinary socket to its channel. */
export function listenToSocket(socket: Socket, channel: NodeChannel): void {
  (socket as ChannelSocket).channel = channel;
  for (const event of ["drain", "end", "error", "close"]) {
    socket.on(event, (value: unknown) => void reportEvent(channel, event, value));
  }
  socket.on("data", receivedFromStream);
}

/** The `data` listener, shared by all sockets. `this` is the socket. */
function receivedFromStream(this: Socket, bytes: Buffer): void {
  (this as ChannelSocket).channel?.received(bytes, bytes.length);
}

/**
 * Returns the address and port of the socket's peer. An IPv4-mapped address becomes plain IPv4.
 * @param overUnix true for a Unix socket, which otherwise looks like a socket whose peer has disconnected
 */
export function endpointOf(socket: Socket, overUnix: boolean): Pick<Peer, "address" | "port"> {
  if (overUnix) return { address: "unix", port: 0 };
  if (socket.remoteAddress === undefined) return { address: "unknown", port: 0 };
  return { address: unmappedAddress(socket.remoteAddress), port: socket.remotePort ?? 0 };
}
