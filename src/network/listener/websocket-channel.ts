import type { Socket } from "node:net";
import type { RawData, WebSocket } from "ws";
import type { Peer } from "../../foundation/base/mod.ts";
import { Channel, copiedBelow, copyOf, endpointOf, type SocketWriter, type Turn, writerOf } from "../transport/mod.ts";
import { type ReserveConnectBytes, PendingConnectBytes } from "./pending-connect-bytes.ts";

/** Close codes of RFC 6455 section 7.4.1. */
const closeCodes = { normal: 1000, unsupportedData: 1003 } as const;

/** Output backlog above which pings get no pong, so that a peer that does not read cannot fill memory. */
const pongBacklogMax = 16 * 1024;

/** Options of {@link WebSocketChannel}. */
export interface WebSocketChannelOptions {
  readonly turn: Turn;
  /** Reserves memory for a partial message from an unauthenticated client. */
  readonly reserveConnectBytes: ReserveConnectBytes;
  /** The largest TLS record that several packets share. */
  readonly tlsBatchBytes?: number | undefined;
}

/**
 * A WebSocket {@link Channel} based on `ws`. Incoming MQTT packets need not align with frames [MQTT-6.0.0-2]. Each
 * outgoing packet gets its own frame, because Paho C does not read a second packet from a frame until more bytes
 * arrive. WebSocket has no half-close, so the peer's Close ends the channel.
 */
export class WebSocketChannel extends Channel {
  override readonly isFramed = true;
  readonly #webSocket: WebSocket;
  readonly #socket: Socket;
  readonly #writer: SocketWriter;
  readonly #turn: Turn;
  /** False only if nothing waits in the socket. */
  #waiting = false;
  #congested = false;
  #closed = false;
  #cause: string | null = null;
  /** Null once the client is accepted. */
  #pending: PendingConnectBytes | null;

  /** @param socket the underlying socket, used for writes and backpressure */
  constructor(
    webSocket: WebSocket,
    socket: Socket,
    { turn, reserveConnectBytes, tlsBatchBytes }: WebSocketChannelOptions,
  ) {
    super();
    this.#webSocket = webSocket;
    this.#socket = socket;
    this.#writer = writerOf(socket, "websocket", tlsBatchBytes);
    this.#turn = turn;
    webSocket.on("message", (data, isBinary) => this.#received(data, isBinary));
    webSocket.on("ping", (data) => this.#pinged(data));
    webSocket.on("error", (error: NodeJS.ErrnoException) => (this.#cause = error.code ?? error.message));
    webSocket.on("close", () => this.#onClosed());
    socket.on("drain", () => this.#drained());
    this.#pending = new PendingConnectBytes(socket, reserveConnectBytes, () => {
      this.#cause = "too much data before authentication";
      this.destroy();
    });
  }

  get waitingBytes(): number {
    if (!this.#waiting) return 0;
    const bytes = this.#writer.writableLength;
    this.#waiting = bytes > 0;
    return bytes;
  }

  /** Each message holds one whole packet. */
  override get takesPieces(): boolean {
    return false;
  }

  override markAdmitted(): void {
    this.#pending?.end();
    this.#pending = null;
  }

  override sendHeartbeat(): void {
    if (this.waitingBytes === 0) this.#webSocket.pong();
  }

  pause(): void {
    this.#webSocket.pause();
  }

  resume(): void {
    this.#webSocket.resume();
  }

  end(): void {
    if (this.ending) return;
    this.ending = true;
    this.#webSocket.resume();
    if (this.outFirst < 0) this.#turn.visit(this);
  }

  destroy(): void {
    this.ending = true;
    this.#webSocket.terminate();
  }

  write(bytes: Buffer): boolean {
    const socket = this.#socket;
    if (this.#closed || socket.destroyed || this.#webSocket.readyState !== this.#webSocket.OPEN) return true;
    const writer = this.#writer;
    const idle = !this.#waiting || writer.writableLength === 0;
    const copied = !idle && bytes.length < copiedBelow;
    // Write directly to the socket. This is safe because `ws` buffers no output of its own.
    if (!writer.write(copied ? copyOf(bytes) : bytes)) this.#congested = true;
    this.#waiting = writer.writableLength > 0;
    // If nothing was queued, OpenSSL has consumed the bytes by the time the call returns.
    return copied || !this.#waiting || (idle && writer !== socket);
  }

  afterTurn(): void {
    if (!this.ending) return;
    this.#writer.flush?.();
    this.#webSocket.close(closeCodes.normal);
  }

  protected describePeer(): Peer {
    return { ...endpointOf(this.#socket, false), proxy: null, tls: null, certificate: null, identity: null };
  }

  #received(data: RawData, isBinary: boolean): void {
    const bytes = data as Buffer;
    if (this.#pending !== null) this.#pending.leave(bytes.length);
    if (this.#closed || this.ending) return;
    if (!isBinary) {
      // [MQTT-6.0.0-1] MQTT requires binary frames. Any other data frame closes the connection.
      this.#cause = "a text frame";
      this.#writer.flush?.();
      this.#webSocket.close(closeCodes.unsupportedData, "expected binary frames");
      return;
    }
    if (bytes.length > 0) this.owner.onBytes(bytes, 0, bytes.length);
  }

  #pinged(data: Buffer): void {
    // RFC 6455 section 5.5.3 allows responding to only the latest ping.
    if (this.#socket.writableLength < pongBacklogMax) this.#webSocket.pong(data);
  }

  #drained(): void {
    if (!this.#congested || this.#closed) return;
    this.#congested = false;
    this.owner.onDrained();
  }

  #onClosed(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.ending = true;
    this.markAdmitted();
    this.owner.onClosed(this.#cause);
  }
}
