import { type Peer, peerText, type UpgradeRequest } from "../../foundation/base/mod.ts";

/**
 * A byte stream to one peer, over any transport (TCP, Unix socket, memory, TLS, WebSocket). Callers do not write to a
 * channel directly: they append to the {@link Turn}, which writes once per channel and turn.
 */
export abstract class Channel {
  /** Receives the bytes. Set from the listener's `accept` before anything is delivered. */
  owner: ChannelOwner = noOwner;
  /** First and last record of this turn's output, or -1 if there is none. Managed by the {@link Turn}. */
  outFirst = -1;
  outLast = -1;
  /** Size of this turn's output. Managed by the {@link Turn}. */
  outBytes = 0;
  /** True once {@link end} was called. Later output is dropped. */
  ending = false;
  /** The channel's slot in the {@link TurnSink}, or -1 if the turn calls {@link write}. */
  slot = -1;
  /** True if each packet is sent in its own WebSocket frame, whose header the {@link Turn} adds. */
  isFramed = false;
  /** Null if no large output is pending. Managed by the {@link Turn}. */
  large: LargeOutput | null = null;
  /** The request of a WebSocket, until its client is accepted. */
  upgrade: UpgradeRequest | null = null;

  #peer: Peer | null = null;

  /** The remote end. Created lazily, to save memory on idle connections. */
  get peer(): Peer {
    return (this.#peer ??= this.describePeer());
  }

  /** The peer's address in text form: `127.0.0.1:50123`, `[::1]:50123`, `unix`, `memory:1`. */
  get remoteAddress(): string {
    return peerText(this.peer);
  }

  /** Sets the peer, for a listener that knows more than the socket does. Call before the channel is accepted. */
  setPeer(peer: Peer): void {
    this.#peer = peer;
  }

  /** Called after authentication, so that a listener can lift its size limit for unauthenticated clients. */
  markAdmitted(): void {}

  /** Lets the kernel take as many unsent bytes as it allows, because the alternative is to drop messages. */
  widenSendBuffer(): void {}

  /**
   * Sends an unsolicited Pong on an idle WebSocket (RFC 6455 section 5.5.3). Unlike a Ping, it needs no response, which
   * some clients send without the required mask.
   */
  sendHeartbeat(): void {}

  /** Describes the peer from the stream itself. Called at most once, possibly after the stream has closed. */
  protected abstract describePeer(): Peer;

  /** Bytes from earlier turns that have not been sent yet, including {@link largeBytes}. */
  abstract readonly waitingBytes: number;

  /** Bytes of large output that have not been passed to the transport yet. */
  protected get largeBytes(): number {
    return this.large === null ? 0 : this.large.bytes;
  }

  /** False if a packet must be written in one call. */
  get takesPieces(): boolean {
    return true;
  }

  /** Called by the transport when its send buffer has drained. */
  notifyDrained(): void {
    if (this.large === null) this.owner.onDrained();
    else this.large.onDrained();
  }

  /** Stops delivering received bytes until {@link resume}. One more read may still be delivered. */
  abstract pause(): void;

  /** Resumes delivering received bytes. */
  abstract resume(): void;

  /**
   * Sends this turn's output, then half-closes the stream. Further input is read and discarded, because closing with
   * unread input sends a reset and the peer may lose the last packets. The owner must set a deadline and call {@link
   * destroy} if the peer does not close its side.
   */
  abstract end(): void;

  /** Closes immediately and drops unsent output. The owner's `onClosed` is called in a later turn. */
  abstract destroy(): void;

  /**
   * Sends one buffer, in order. Only the {@link Turn} calls this method.
   * @returns true if the bytes were copied or sent, so the buffer may be reused
   */
  abstract write(bytes: Buffer): boolean;

  /** Called by the turn after it has written this channel's output. Closes the channel if {@link end} was called. */
  abstract afterTurn(): void;
}

/** A channel's unsent large packets, and the output queued after them. */
export interface LargeOutput {
  readonly bytes: number;
  /** The part of `bytes` that is in buffers shared with other channels. */
  readonly sharedBytes: number;
  /** Appends a buffer and takes ownership of it. */
  add(bytes: Buffer): void;
  /** Called when the transport's send buffer is nearly empty. */
  onDrained(): void;
}

/** The callbacks of a {@link Channel}, implemented by its connection. Nothing is called after `onClosed`. */
export interface ChannelOwner {
  /** Received bytes `bytes[start..end)`, valid until this returns. */
  onBytes(bytes: Buffer, start: number, end: number): void;
  /**
   * All pending output has been sent or, after a large packet, all but {@link drainReportedAbove} bytes. Called only
   * after `waitingBytes` has exceeded that threshold.
   */
  onDrained(): void;
  /**
   * The peer has sent FIN. Not reported while input is paused. Pending output can still be sent. The owner must then
   * call `end` or `destroy`.
   */
  onEnded(): void;
  /** The stream has closed. `cause` describes the error, or is null for a clean close. */
  onClosed(cause: string | null): void;
}

/** A channel reports a drain only if more than this many bytes were pending. */
export const drainReportedAbove: number = 64 * 1024;

const noOwner: ChannelOwner = { onBytes() {}, onDrained() {}, onEnded() {}, onClosed() {} };
