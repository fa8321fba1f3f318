import type { Socket } from "node:net";
import type { Clock, Timer } from "../../../foundation/base/mod.ts";
import { LinkState, timeouts } from "../../../mqtt/mesh/mod.ts";
import type { LinkStatus } from "../../shard/mod.ts";
import { Protocol } from "../lifecycle/protocol.ts";
import { ClockOffset } from "./clock-offset.ts";
import { Frame, frameHead, greetingBytesMax, readFrames } from "./frame.ts";
import { LinkConnection } from "./link-connection.ts";
import { SendWindow } from "./send-window.ts";

/** Options of a {@link NodeLink}. */
export interface NodeLinkOptions {
  readonly clock: Clock;
  /** Default: the oldest supported versions. */
  readonly protocol?: Protocol | undefined;
  /** Called exactly once for each counted frame, in order, and at most once for each control frame. */
  readonly onFrame: (kind: Frame, body: Buffer<ArrayBuffer>) => void;
  /** Returns false while the local shards are congested. Acknowledgements are then withheld as backpressure. */
  readonly hasRoom: () => boolean;
}

interface Sent {
  readonly head: Buffer;
  readonly body: Uint8Array | null;
  readonly sentAt: number;
  /** The unacknowledged bytes at that time, including this frame. */
  readonly pendingBytes: number;
  /** When the link began to transfer those bytes. */
  readonly pendingSince: number;
  /** Called when the peer has acknowledged the frame. */
  readonly onAcked: () => void;
}

/** An acknowledgement is sent immediately after this many frames. */
const framesPerAck = 256;

/** Delay of the acknowledgement for fewer frames. */
const ackDelayMilliseconds = 5;

/** Nobody waits for the acknowledgement of a few bytes, so several frames can share it. */
const lazyAck = { bytesMax: 16 * 1024, milliseconds: 25 } as const;

/** The link reconnects after this many checks without progress. A pause of this process counts as only one check. */
const idleChecksMax = 6;

/** The age of the confirmation with which a link starts: long expired. */
const unconfirmedMilliseconds = 3_600_000;

/** A larger frame that has partly arrived would distort the bandwidth estimate. */
const smallFrameBytesMax = 64 * 1024;

const numberBytes = 6;

/** The byte count in an acknowledgement wraps around at this value. */
const byteCountMax = 2 ** (8 * numberBytes);

/** The offsets of the fields in a {@link Frame.taken}. */
const Ack = { acked: 0, wallTime: 6, received: 12, bytes: 18, end: 24 } as const;

/**
 * A reliable link to one incarnation of a peer. The link outlives its TCP connections and retransmits unacknowledged
 * frames after a reconnect, so every frame arrives exactly once and in order while both nodes run.
 *
 * A transfer may take any time while its bytes keep arriving. The acknowledgements report those bytes. They use a
 * separate control connection, so that they do not wait behind the data of the opposite direction.
 */
export class NodeLink {
  /** Number of counted frames sent. */
  sent = 0;
  /** Number of counted frames received. */
  received = 0;
  /** When the latest bytes arrived. */
  heardAt = 0;
  /** When the latest bytes arrived on a data connection. */
  receivedAt = 0;
  /** The peer's clock offset. */
  readonly offset: ClockOffset;
  /** What the shards know about the link. */
  readonly state: LinkState = new LinkState();
  readonly #window = new SendWindow();
  #confirmedAt = -Infinity;
  readonly #options: NodeLinkOptions;
  readonly #protocol: Protocol;
  #data: LinkConnection | null = null;
  /** Null during its handshake. */
  #control: LinkConnection | null = null;
  /** Unacknowledged frames. The last one has the number {@link sent}. */
  readonly #unacked: Sent[] = [];
  #unackedBytes = 0;
  /** Since when the oldest unacknowledged frame has been the oldest. */
  #pendingSince = 0;
  /** When the outgoing transfer began or last made progress. */
  #progressAt: number;
  #idleChecks = 0;
  /** Bytes that have arrived on all data connections. */
  #receivedBytes = 0;
  /** When the latest counted frame was complete, and the bytes since then. */
  #frameAt = 0;
  #partialBytes = 0;
  /** `#receivedBytes` at the peer, as last reported. */
  #deliveredBytes = 0;
  #acked = 0;
  #bytesSinceAck = 0;
  #ackTimer: Timer | null = null;
  #repeatTimer: Timer | null = null;
  #checkTimer: Timer | null = null;
  #closed = false;

  constructor(options: NodeLinkOptions) {
    this.#options = options;
    this.#protocol = options.protocol ?? new Protocol();
    this.offset = new ClockOffset(options.clock);
    this.#progressAt = options.clock.now();
    this.confirm(this.#progressAt - unconfirmedMilliseconds);
  }

  /** See {@link LinkState.confirm}. */
  confirm(time: number): void {
    this.#confirmedAt = Math.max(this.#confirmedAt, time);
    this.state.confirm(this.#confirmedAt);
  }

  /** Milliseconds without progress although a connection or acknowledgement was expected. */
  get silence(): number {
    // An idle link is not a failure: nothing is sent while either node has no shard.
    if (this.#data !== null && this.#unacked.length === 0) return 0;
    return this.#options.clock.now() - this.#progressAt;
  }

  get status(): LinkStatus {
    const now = this.#options.clock.now();
    const delay = now - (this.#unacked[0]?.sentAt ?? now);
    const isSlow = delay > 0 && Math.max(delay, now - this.#window.saturatedSince) > timeouts.response;
    const state = this.silence > timeouts.response ? "stalled" : isSlow ? "slow" : "ok";
    return { state, delaySeconds: Math.round(delay) / 1000, pendingBytes: this.#unackedBytes };
  }

  get isConnected(): boolean {
    return this.#data !== null;
  }

  /** Calls `run` when the current data connection has closed. Call only while {@link isConnected}. */
  onceDisconnected(run: () => void): void {
    this.#data?.socket.once("close", run);
  }

  /** True if the link is connected, and no write still reads from a frame's memory. */
  get isFlushed(): boolean {
    return this.#data?.socket.writableLength === 0;
  }

  /** Sends a frame. @param head the header and the first fields of the body; see {@link frameHead} */
  send(head: Buffer, body: Uint8Array | null = null, onAcked: () => void = () => {}): void {
    // For example, a response that was computed while the peer failed.
    if (this.#closed) return onAcked();
    this.sent++;
    if (this.#data !== null && this.#unacked.length === 0) this.#progressed();
    this.#unackedBytes += head.readUInt32BE(0);
    const sentAt = this.#options.clock.now();
    if (this.#unacked.length === 0) this.#pendingSince = sentAt;
    const oldestBytes = this.#unacked[0]?.head.readUInt32BE(0) ?? 0;
    const pendingSince = oldestBytes > smallFrameBytesMax ? this.#pendingSince : sentAt;
    this.#unacked.push({ head, body, sentAt, pendingBytes: this.#unackedBytes, pendingSince, onAcked });
    this.state.setLoad(this.#unackedBytes, this.#window.bytes);
    this.#data?.write(head, body);
    this.#checkLater();
  }

  /** Sends a frame that may overtake other frames, and may be lost in a reconnect. */
  sendControl(head: Buffer, body: Uint8Array | null = null): void {
    if (this.#control === null) this.send(head, body);
    else this.#control.write(head, body);
  }

  /** Closes the current connections, so that {@link received} cannot change during the next handshake. */
  detach(): void {
    this.#data?.socket.destroy();
    this.#control?.socket.destroy();
    this.#data = null;
    this.#control = null;
  }

  /**
   * Continues on a data connection whose handshake is complete.
   * @param taken number of frames that the peer has received
   */
  attach(socket: Socket, taken: number): void {
    this.detach();
    this.#data = this.#open(socket);
    this.#idleChecks = 0;
    this.#release(taken);
    this.#acked = this.received;
    for (const { head, body } of this.#unacked) this.#data.write(head, body);
  }

  /** Adds a control connection whose handshake is complete. If either connection closes, the link closes both. */
  attachControl(socket: Socket): void {
    if (this.#data === null) return void socket.destroy();
    this.#control?.socket.destroy();
    this.#control = this.#open(socket);
    // Earlier acknowledgements may be waiting behind data.
    return this.#sendAck();
  }

  /** Counts bytes from a connection, after the frames that they completed have been passed to {@link take}. */
  takeBytes(socket: Socket, count: number): void {
    if (socket !== this.#data?.socket) return;
    this.heardAt = this.#options.clock.now();
    const isAfterPause = this.heardAt - this.receivedAt >= lazyAck.milliseconds;
    this.receivedAt = this.heardAt;
    this.#receivedBytes = (this.#receivedBytes + count) % byteCountMax;
    this.#noteTransfer(this.#partialBytes, this.#frameAt);
    this.#partialBytes += count;
    // A lone frame, such as a heartbeat, has nothing to share an acknowledgement with. A timer would cost a wake-up.
    if (isAfterPause) this.#sendAck();
    else if (this.#ackTimer === null) this.#repeatAck();
  }

  /** Handles a frame from a connection. */
  take(socket: Socket, kind: Frame, encoded: Buffer<ArrayBuffer>): void {
    const connection = this.#connectionOf(socket);
    // Ignore leftover frames from an earlier connection. The peer retransmits them.
    if (connection === null) return;
    this.heardAt = this.#options.clock.now();
    if (kind === Frame.taken) return this.#onAck(encoded);
    const body = connection.read(kind, encoded);
    if (body === null) return;
    if (connection === this.#control) return this.#options.onFrame(kind, body);
    this.received++;
    this.#frameAt = this.heardAt;
    this.#partialBytes = 0;
    this.#bytesSinceAck += body.length;
    this.#options.onFrame(kind, body);
    if (this.received - this.#acked === framesPerAck) this.#sendAck();
    else if (this.#bytesSinceAck <= lazyAck.bytesMax) this.#repeatAck(lazyAck.milliseconds);
    else this.#ackTimer ??= this.#options.clock.after(ackDelayMilliseconds, () => this.#sendAck());
  }

  close(): void {
    this.#closed = true;
    for (const timer of [this.#ackTimer, this.#repeatTimer, this.#checkTimer]) timer?.cancel();
    this.detach();
    this.#release(this.sent);
  }

  #open(socket: Socket): LinkConnection {
    socket.on("close", () => {
      if (this.#connectionOf(socket) !== null) this.detach();
    });
    return new LinkConnection(socket, this.#protocol);
  }

  #connectionOf(socket: Socket): LinkConnection | null {
    return socket === this.#data?.socket ? this.#data : socket === this.#control?.socket ? this.#control : null;
  }

  #onAck(ack: Buffer): void {
    this.offset.note(ack.readUIntBE(Ack.wallTime, numberBytes));
    const acked = ack.readUIntBE(Ack.acked, numberBytes);
    this.#release(acked);
    const received = ack.readUIntBE(Ack.received, numberBytes);
    const bytes = ack.readUIntBE(Ack.bytes, numberBytes);
    const hasMoved = bytes !== this.#deliveredBytes;
    this.#deliveredBytes = bytes;
    // A congested peer that has received everything withholds its acknowledgement, but the link works.
    if (hasMoved || received === this.sent) this.#progressed();
    if (!hasMoved || acked !== received) return;
    this.state.progressed();
    this.#noteTransfer(this.#unacked[0]?.head.readUInt32BE(0) ?? 0, this.#pendingSince);
  }

  /** Call when a part of a frame has arrived at either end. */
  #noteTransfer(frameBytes: number, since: number): void {
    const now = this.#options.clock.now();
    if (frameBytes > smallFrameBytesMax && now - since > timeouts.heartbeat) this.state.transferring(now);
  }

  /** Forgets the first `count` frames, which the peer has acknowledged. */
  #release(count: number): void {
    const acked = this.#unacked.splice(0, Math.max(0, this.#unacked.length - (this.sent - count)));
    const last = acked.at(-1);
    if (last === undefined) return;
    this.#progressed();
    if (!this.#closed) {
      // A peer closes its link when it sees this node's eviction, so it had not seen one when the frame was sent.
      this.confirm(last.sentAt);
      const now = this.#options.clock.now();
      this.#window.acknowledged(last.pendingBytes, last.sentAt, now, last.pendingSince);
      this.#pendingSince = now;
      this.state.progressed();
    }
    for (const { head, onAcked } of acked) {
      this.#unackedBytes -= head.readUInt32BE(0);
      onAcked();
    }
    this.state.setLoad(this.#unackedBytes, this.#window.bytes);
  }

  #progressed(): void {
    this.#progressAt = this.#options.clock.now();
    this.#idleChecks = 0;
  }

  #checkLater(): void {
    this.#checkTimer ??= this.#options.clock.after(timeouts.progress / idleChecksMax, () => {
      this.#checkTimer = null;
      if (this.#unacked.length === 0) return;
      if (++this.#idleChecks > idleChecksMax) this.detach();
      this.#checkLater();
    });
  }

  /** Keeps the peer informed while the local shards are congested, or a large frame is arriving. */
  #repeatAck(milliseconds: number = timeouts.heartbeat / 2): void {
    this.#repeatTimer ??= this.#options.clock.after(milliseconds, () => this.#sendAck());
  }

  #sendAck(): void {
    this.#ackTimer?.cancel();
    this.#repeatTimer?.cancel();
    this.#ackTimer = null;
    this.#repeatTimer = null;
    this.#bytesSinceAck = 0;
    const { clock, hasRoom } = this.#options;
    if (hasRoom()) this.#acked = this.received;
    else this.#repeatAck();
    const head = frameHead(Frame.taken, Ack.end, 0);
    const ack = head.subarray(-Ack.end);
    ack.writeUIntBE(this.#acked, Ack.acked, numberBytes);
    ack.writeUIntBE(clock.wallTime(), Ack.wallTime, numberBytes);
    ack.writeUIntBE(this.received, Ack.received, numberBytes);
    ack.writeUIntBE(this.#receivedBytes, Ack.bytes, numberBytes);
    (this.#control ?? this.#data)?.write(head, null);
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
  // A handshake is not progress: a path that drops only large packets would otherwise count as working.
  let established: NodeLink | null = null;
  readFrames(socket, take, greetingBytesMax, (count) => {
    established?.takeBytes(socket, count);
    if (link !== "other") established = link;
  });
}
