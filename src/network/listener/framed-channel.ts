import { type Clock, type Peer, runImmediately } from "../../foundation/base/mod.ts";
import { Channel, type ChannelOwner, copyOf, type FrameCalls, type Turn } from "../transport/mod.ts";
import { CloseCode, FrameError, type FrameLimits, FrameReader, Opcode } from "./frame-reader.ts";
import type { ReserveConnectBytes } from "./pending-connect-bytes.ts";

/** Output backlog above which pings get no pong, so that a peer that does not read cannot fill memory. */
const pongBacklogMax = 16 * 1024;

/** Milliseconds that a client has to close the connection after the Close handshake. */
const lingerMilliseconds = 2000;

/** Dependencies of {@link FramedChannel}. */
export interface FramedDependencies {
  /** The underlying channel, which the framed channel takes over. It must copy data that it cannot send immediately. */
  readonly carrier: Channel;
  readonly limits: FrameLimits;
  /** Reserves memory for a partial message from an unauthenticated client. */
  readonly reserveConnectBytes: ReserveConnectBytes;
  readonly frameCalls: FrameCalls | null;
  readonly turn: Turn;
  readonly clock: Clock;
}

/**
 * A WebSocket {@link Channel} with built-in framing, over a native transport's channel. Incoming MQTT packets need not
 * align with frames [MQTT-6.0.0-2]. Each outgoing packet gets its own frame, because Paho C does not read a second
 * packet from a frame until more bytes arrive. WebSocket has no half-close, so the peer's Close ends the channel.
 */
export class FramedChannel extends Channel implements ChannelOwner {
  override readonly isFramed = true;
  readonly #dependencies: FramedDependencies;
  readonly #reader: FrameReader;
  /** True once our Close frame was sent: nothing may follow it. */
  #closeSent = false;
  #cause: string | null = null;
  #paused = false;
  /** True if the client's Close arrived while input was paused, so that earlier data is still unhandled. */
  #closeWaits = false;
  /** True once the client is accepted. Before that, only complete messages are passed on. */
  #isAccepted = false;
  /** The parts of an incomplete message. */
  #held: Buffer[] | null = null;
  #reserved = 0;

  constructor(dependencies: FramedDependencies) {
    super();
    this.#dependencies = dependencies;
    this.#reader = new FrameReader(dependencies.limits, dependencies.frameCalls);
    // Share the carrier's output slot. The carrier has no output of its own from now on.
    this.slot = dependencies.carrier.slot;
  }

  protected describePeer(): Peer {
    return this.#dependencies.carrier.peer;
  }

  get waitingBytes(): number {
    return this.#dependencies.carrier.waitingBytes + this.largeBytes;
  }

  override markAdmitted(): void {
    this.#isAccepted = true;
    this.#releaseReserved();
    this.#dependencies.carrier.markAdmitted();
  }

  override widenSendBuffer(): void {
    this.#dependencies.carrier.widenSendBuffer();
  }

  override sendHeartbeat(): void {
    if (this.waitingBytes === 0) this.#writeControl(Opcode.pong, Buffer.alloc(0));
  }

  pause(): void {
    this.#paused = true;
    this.#dependencies.carrier.pause();
  }

  resume(): void {
    this.#paused = false;
    this.#dependencies.carrier.resume();
    // Defer the close, because the owner still has to handle earlier bytes.
    if (this.#closeWaits) runImmediately(() => this.#closedByPeer());
  }

  end(): void {
    if (this.ending) return;
    this.ending = true;
    if (this.outFirst < 0) this.#dependencies.turn.visit(this);
  }

  destroy(): void {
    this.ending = true;
    // The carrier reports the close later. Until then, the reservation would count against other clients.
    this.#held = null;
    this.#releaseReserved();
    this.#dependencies.carrier.destroy();
  }

  write(bytes: Buffer): boolean {
    return this.#closeSent || this.#dependencies.carrier.write(bytes);
  }

  afterTurn(): void {
    if (this.ending) this.#close(closePayload(CloseCode.normal));
  }

  /** Receives raw frames from the carrier. */
  onBytes(bytes: Buffer, start: number, end: number): void {
    const reader = this.#reader;
    if (this.ending || this.#closeSent) return;
    let failure: FrameError | null = null;
    try {
      reader.read(bytes, start, end);
    } catch (error) {
      if (!(error instanceof FrameError)) throw error;
      failure = error;
    }
    this.#sendPong();
    if (reader.end > reader.start || this.#isHeldComplete) this.#forward(bytes, reader.start, reader.end);
    if (failure !== null) this.#closeWithLinger(closePayload(failure.code), failure.message);
    else this.#closedByPeer();
  }

  #closedByPeer(): void {
    const { close } = this.#reader;
    // If the owner is closing too, its final output is sent first.
    if (close === null || this.ending) return;
    this.#closeWaits = this.#paused;
    if (!this.#paused) this.#closeWithLinger(close.subarray(0, 2), null);
  }

  onDrained(): void {
    this.notifyDrained();
  }

  onEnded(): void {
    this.destroy();
  }

  onClosed(cause: string | null): void {
    this.ending = true;
    this.#closeSent = true;
    this.slot = -1;
    this.large = null;
    this.#releaseReserved();
    this.owner.onClosed(this.#cause ?? cause);
  }

  /** True if the buffered message is complete. Its final frame may have been empty. */
  get #isHeldComplete(): boolean {
    return this.#held !== null && this.#reader.endsMessage;
  }

  /** True if a partial message can be passed on: it is unfragmented, so it cannot exceed the fragment limit. */
  get #canStream(): boolean {
    return this.#isAccepted && !this.#reader.isAmidFragments;
  }

  #forward(bytes: Buffer, start: number, end: number): void {
    const readable = this.#canStream ? end : this.#reader.complete;
    if (readable > start || this.#isHeldComplete) {
      if (this.#held === null) {
        this.owner.onBytes(bytes, start, readable);
      } else {
        const whole = Buffer.concat([...this.#held, bytes.subarray(start, readable)]);
        this.#held = null;
        this.#releaseReserved();
        this.owner.onBytes(whole, 0, whole.length);
      }
    }
    if (readable === end || this.ending) return;
    // The preceding data may have authenticated the client.
    if (this.#canStream) this.owner.onBytes(bytes, readable, end);
    else this.#hold(bytes.subarray(readable, end));
  }

  #hold(part: Buffer): void {
    if (!this.#isAccepted) {
      this.#reserved += part.length;
      if (!this.#dependencies.reserveConnectBytes(part.length, this.#reserved)) {
        this.#cause = "too much data before authentication";
        this.destroy();
        return;
      }
    }
    (this.#held ??= []).push(copyOf(part));
  }

  #releaseReserved(): void {
    if (this.#reserved > 0) this.#dependencies.reserveConnectBytes(-this.#reserved, 0);
    this.#reserved = 0;
  }

  #sendPong(): void {
    const { ping } = this.#reader;
    if (ping === null) return;
    this.#reader.ping = null;
    // RFC 6455 section 5.5.3 allows responding to only the latest ping.
    if (this.large === null && this.waitingBytes < pongBacklogMax) this.#writeControl(Opcode.pong, ping);
  }

  /** Closes after the client's Close frame or a protocol error, leaving the client time to read our Close frame. */
  #closeWithLinger(payload: Buffer, cause: string | null): void {
    const { carrier, clock } = this.#dependencies;
    if (this.#closeSent || carrier.ending) return;
    this.#cause = cause;
    this.#close(payload);
    clock.after(lingerMilliseconds, () => carrier.destroy());
  }

  #close(payload: Buffer): void {
    if (this.#closeSent) return;
    // A Close frame cannot be inserted into a partly sent packet, so it is omitted in that case.
    if (this.large === null) this.#writeControl(Opcode.close, payload);
    this.#closeSent = true;
    // `write` discards any later output.
    this.slot = -1;
    this.large = null;
    this.#dependencies.carrier.end();
  }

  #writeControl(opcode: number, payload: Buffer): void {
    const { carrier, turn } = this.#dependencies;
    turn.writeOut(this);
    if (!carrier.ending) carrier.write(Buffer.concat([Buffer.of(0x80 | opcode, payload.length), payload]));
  }
}

function closePayload(code: number): Buffer {
  return Buffer.of(code >> 8, code & 0xff);
}
