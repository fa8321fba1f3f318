import type { Socket } from "node:net";
import type { Clock, Timer } from "../../base/mod.ts";
import { type FrameEncoding, Protocol } from "../lifecycle/protocol.ts";
import { ClockOffset } from "./clock-offset.ts";
import { Frame, frameHead, greetingBytesMax, readFrames } from "./frame.ts";

/** Options of a {@link NodeLink}. */
export interface NodeLinkOptions {
  readonly clock: Clock;
  /** Default: the oldest supported versions. */
  readonly protocol?: Protocol | undefined;
  /** Called exactly once for each counted frame, in order. */
  readonly onFrame: (kind: Frame, body: Buffer<ArrayBuffer>) => void;
  /** Returns false while the local shards are congested. Acknowledgements are then withheld as backpressure. */
  readonly hasRoom: () => boolean;
}

interface Sent {
  readonly head: Buffer;
  readonly body: Uint8Array | null;
  /** Called when the peer has acknowledged the frame. */
  readonly onAcked: () => void;
}

/** An acknowledgement is sent immediately after this many frames. */
const framesPerAck = 256;

/** Delay of the acknowledgement for fewer frames. */
const ackDelayMilliseconds = 5;

/** Interval between acknowledgements while the local shards are congested. */
const congestedAckMilliseconds = 50;

/** The connection is closed and reestablished if no acknowledgement arrives within this time. */
const ackTimeoutMilliseconds = 3000;

const numberBytes = 6;

/**
 * A reliable link to one incarnation of a peer. The link outlives its TCP connections and retransmits unacknowledged
 * frames after a reconnect, so every frame arrives exactly once and in order while both nodes run.
 */
export class NodeLink {
  /** Number of counted frames sent. */
  sent = 0;
  /** Number of counted frames received. */
  received = 0;
  /** When the latest frame arrived. */
  heardAt = 0;
  /** The peer's clock offset. */
  readonly offset: ClockOffset;
  readonly #options: NodeLinkOptions;
  /** Since when a connection or an acknowledgement has been expected from the peer. */
  #awaitedSince: number;
  #socket: Socket | null = null;
  /** Unacknowledged frames. The last one has the number {@link sent}. */
  readonly #unacked: Sent[] = [];
  readonly #protocol: Protocol;
  /** The wire version that was last announced on the current connection; null before the first counted frame. */
  #outgoing: { readonly version: number; readonly encoding: FrameEncoding } | null = null;
  /** The encoding that the peer last announced on the current connection. */
  #incoming: FrameEncoding | null = null;
  #acked = 0;
  #ackTimer: Timer | null = null;
  #ackTimeout: Timer | null = null;
  #closed = false;

  constructor(options: NodeLinkOptions) {
    this.#options = options;
    this.#protocol = options.protocol ?? new Protocol();
    this.offset = new ClockOffset(options.clock);
    this.#awaitedSince = options.clock.now();
  }

  /** Milliseconds for which the peer has been silent although a connection or acknowledgement was expected. */
  get silence(): number {
    // An idle link is not a failure: nothing is sent while either node has no shard.
    if (this.#socket !== null && this.#unacked.length === 0) return 0;
    return this.#options.clock.now() - Math.max(this.heardAt, this.#awaitedSince);
  }

  get isConnected(): boolean {
    return this.#socket !== null;
  }

  /** True if the link is connected, and no write still reads from a frame's memory. */
  get isFlushed(): boolean {
    return this.#socket?.writableLength === 0;
  }

  /** Sends a frame. @param head the header and the first fields of the body; see {@link frameHead} */
  send(head: Buffer, body: Uint8Array | null = null, onAcked: () => void = () => {}): void {
    // For example, a response that was computed while the peer failed.
    if (this.#closed) return onAcked();
    this.sent++;
    if (this.#socket !== null && this.#unacked.length === 0) this.#awaitedSince = this.#options.clock.now();
    this.#unacked.push({ head, body, onAcked });
    this.#write(head, body);
    this.#startAckTimeout();
  }

  /** Closes the current connection, so that {@link received} cannot change during the next handshake. */
  detach(): void {
    this.#socket?.destroy();
    this.#socket = null;
  }

  /**
   * Continues on a connection whose handshake is complete.
   * @param taken number of frames that the peer has received
   */
  attach(socket: Socket, taken: number): void {
    this.detach();
    this.#socket = socket;
    this.#outgoing = null;
    this.#incoming = null;
    socket.on("close", () => {
      if (this.#socket === socket) this.#socket = null;
    });
    this.#onAck(taken);
    this.#acked = this.received;
    for (const { head, body } of this.#unacked) this.#write(head, body);
  }

  /** Handles a frame from a connection. */
  take(socket: Socket, kind: Frame, body: Buffer<ArrayBuffer>): void {
    // Ignore leftover frames from an earlier connection. The peer retransmits them.
    if (socket !== this.#socket) return;
    this.heardAt = this.#options.clock.now();
    if (kind === Frame.taken) {
      this.offset.note(body.readUIntBE(numberBytes, numberBytes));
      return this.#onAck(body.readUIntBE(0, numberBytes));
    }
    if (kind === Frame.version) this.#incoming = this.#protocol.frameEncoding(body.readUInt16BE(0));
    // Never guess at an unsupported version. One of the two nodes is about to notice that it cannot be a member.
    if (this.#incoming === null) return this.detach();
    if (kind === Frame.version) return;
    this.received++;
    this.#options.onFrame(kind, this.#incoming.read(kind, body));
    if (this.received - this.#acked === framesPerAck) this.#sendAck();
    else this.#ackTimer ??= this.#options.clock.after(ackDelayMilliseconds, () => this.#sendAck());
  }

  close(): void {
    this.#closed = true;
    this.#ackTimer?.cancel();
    this.#ackTimeout?.cancel();
    this.detach();
    for (const { onAcked } of this.#unacked.splice(0)) onAcked();
  }

  #write(head: Buffer, body: Uint8Array | null): void {
    const socket = this.#socket;
    if (socket === null) return;
    socket.cork();
    if (head[4] === Frame.taken) socket.write(head);
    else this.#encodingOn(socket).write(head, body, socket);
    process.nextTick(() => socket.uncork());
  }

  /** Returns the encoding of the cluster's wire version, and announces the version if it is new on this connection. */
  #encodingOn(socket: Socket): FrameEncoding {
    const { wire: version } = this.#protocol.versions;
    if (this.#outgoing?.version !== version) {
      this.#outgoing = { version, encoding: this.#protocol.frameEncoding(version) as FrameEncoding };
      const announcement = frameHead(Frame.version, 2, 0);
      announcement.writeUInt16BE(version, announcement.length - 2);
      socket.write(announcement);
    }
    return this.#outgoing.encoding;
  }

  /** Handles an acknowledgement of the first `count` frames. */
  #onAck(count: number): void {
    const left = this.sent - count;
    const taken = this.#unacked.splice(0, Math.max(0, this.#unacked.length - left));
    for (const { onAcked } of taken) onAcked();
    this.#ackTimeout?.cancel();
    this.#ackTimeout = null;
    this.#startAckTimeout();
  }

  #startAckTimeout(): void {
    if (this.#unacked.length === 0 || this.#ackTimeout !== null) return;
    this.#ackTimeout = this.#options.clock.after(ackTimeoutMilliseconds, () => {
      this.#ackTimeout = null;
      this.#socket?.destroy();
      this.#startAckTimeout();
    });
  }

  #sendAck(): void {
    this.#ackTimer?.cancel();
    this.#ackTimer = null;
    const { clock, hasRoom } = this.#options;
    if (this.received === this.#acked) return;
    // Even an acknowledgement without progress shows that this node is alive.
    if (hasRoom()) this.#acked = this.received;
    else this.#ackTimer = clock.after(congestedAckMilliseconds, () => this.#sendAck());
    const head = frameHead(Frame.taken, 2 * numberBytes, 0);
    head.writeUIntBE(this.#acked, head.length - 2 * numberBytes, numberBytes);
    head.writeUIntBE(clock.wallTime(), head.length - numberBytes, numberBytes);
    this.#write(head, null);
  }
}

/**
 * Reads frames from a connection. The handshake goes to `onGreeting`, which returns the link for all later frames,
 * `other` if the connection has a different purpose, or null to reject it.
 */
export function readLink(socket: Socket, onGreeting: (text: string) => NodeLink | "other" | null): void {
  let link: NodeLink | "other" | null = null;
  const take = (kind: Frame, body: Buffer<ArrayBuffer>): void => {
    // Ignore the remaining frames of a rejected connection.
    if (link === "other" || socket.destroyed) return;
    if (link !== null) return link.take(socket, kind, body);
    link = kind === Frame.greeting ? onGreeting(body.toString()) : null;
    if (link === null) socket.destroy();
  };
  readFrames(socket, take, greetingBytesMax);
}
