import { type Peer, runImmediately } from "../../foundation/base/mod.ts";
import {
  Channel,
  type ChannelOwner,
  copyOf,
  type Framing,
  PacketBoundaries,
  smallestRecordBytes,
  TlsFlag,
  type TlsMemory,
  type TlsServerHandle,
  type Turn,
} from "../transport/mod.ts";
import { SharedOutput } from "./shared-output.ts";

/** Maximum plaintext size of a TLS record (RFC 8446 section 5.1). */
const recordBytes = 16 * 1024;
/** Large enough to decrypt one full read in a single call. */
const bufferBytes = 5 * recordBytes;
/** Bytes encrypted and sent per call. Small records with a CBC cipher make the output up to half as large again. */
const pieceBytes = 3 * recordBytes;
/** Any two consecutive records exceed the batch size, except for the last two. */
const pieceRecordsMax = (2 * pieceBytes) / smallestRecordBytes + 2;

/** Scratch buffers shared by the channels of one listener. */
export class TlsBuffers implements TlsMemory {
  readonly plain: Buffer = Buffer.allocUnsafeSlow(bufferBytes);
  readonly output: SharedOutput = new SharedOutput(bufferBytes);
  readonly sealed: Buffer = this.output.bytes;
  readonly outcome: Int32Array = new Int32Array(4);
  readonly recordSizes: Int32Array = new Int32Array(pieceRecordsMax);
}

/** How a channel divides its output into records; see {@link PacketBoundaries}. */
export interface RecordOptions {
  readonly framing: Framing;
  /** The largest record that several packets share. */
  readonly batchBytes: number;
}

/** Dependencies of {@link TlsChannel}. */
export interface TlsChannelDependencies {
  /** The underlying channel, which the TLS channel takes over. It must copy data that it cannot send immediately. */
  readonly carrier: Channel;
  readonly server: TlsServerHandle;
  readonly memory: TlsBuffers;
  readonly turn: Turn;
  readonly records: RecordOptions;
  readonly onHandshake: HandshakeOwner;
}

/** Receives the events of a TLS handshake. */
export interface HandshakeOwner {
  /** The turn is too long. Call {@link TlsChannel.resumeHandshake} in a later turn. */
  postpone(channel: TlsChannel): void;
  /** The handshake succeeded. Must give the channel an owner or destroy it before returning. */
  secured(channel: TlsChannel): void;
  /** @param stage what failed: TLS itself, or the client's certificate, for which an alert has been sent */
  failed(stage: "tls" | "certificate", reason: string): void;
  /** Sees the input of the handshake before OpenSSL does. */
  received?(bytes: Buffer, start: number, end: number): void;
  /** The client disconnected during the handshake. */
  left(): void;
}

/** A TLS {@link Channel} implemented by the native addon, over any transport's channel. */
export class TlsChannel extends Channel implements ChannelOwner {
  readonly #carrier: Channel;
  readonly #server: TlsServerHandle;
  readonly #memory: TlsBuffers;
  readonly #turn: Turn;
  readonly #packets: PacketBoundaries;
  readonly #batchBytes: number;
  /** Null once the handshake is over. */
  #handshake: HandshakeOwner | null;
  /** Input buffered for a postponed handshake. */
  #early: Buffer | null = null;
  /** The addon's session handle; -1 once released. */
  #session: number;
  #paused = false;
  #endSent = false;
  /** True if the peer's EOF arrived while input was paused. */
  #endWaits = false;
  #endReported = false;
  /** The TLS error, if any. */
  #cause: string | null = null;

  constructor({ carrier, server, memory, turn, records, onHandshake }: TlsChannelDependencies) {
    super();
    this.#carrier = carrier;
    this.#server = server;
    this.#memory = memory;
    this.#turn = turn;
    this.#packets = new PacketBoundaries(records.framing);
    this.#batchBytes = records.batchBytes;
    this.#handshake = onHandshake;
    this.#session = server.add();
  }

  /** Returns the negotiated TLS details. */
  describe(): ReturnType<TlsServerHandle["describe"]> {
    return this.#server.describe(this.#session);
  }

  protected describePeer(): Peer {
    return this.#carrier.peer;
  }

  get waitingBytes(): number {
    return this.#carrier.waitingBytes + this.largeBytes;
  }

  override markAdmitted(): void {
    this.#carrier.markAdmitted();
  }

  override widenSendBuffer(): void {
    this.#carrier.widenSendBuffer();
  }

  pause(): void {
    this.#paused = true;
    this.#carrier.pause();
  }

  resume(): void {
    this.#paused = false;
    this.#carrier.resume();
    // Defer the EOF, because the owner still has to handle earlier bytes.
    if (this.#endWaits) runImmediately(() => this.#endWaits && this.onEnded());
  }

  end(): void {
    if (this.ending) return;
    this.ending = true;
    if (this.outFirst < 0) this.#turn.visit(this);
  }

  destroy(): void {
    this.ending = true;
    this.#carrier.destroy();
  }

  write(bytes: Buffer): boolean {
    for (let at = 0; at < bytes.length && this.#session >= 0; at += pieceBytes) {
      const end = Math.min(at + pieceBytes, bytes.length);
      this.#planRecords(bytes, at, end);
      this.#server.write(this.#session, bytes, at, end);
      this.#sendEncrypted();
      if (((this.#memory.outcome[0] as number) & TlsFlag.failed) !== 0) {
        this.#failed();
        break;
      }
    }
    return true;
  }

  /** Fills `recordSizes`. Whole packets share a record up to the batch size, and the last packet is alone. */
  #planRecords(bytes: Buffer, start: number, end: number): void {
    const { recordSizes } = this.#memory;
    let count = 0;
    let recordStart = start;
    for (let at = start; at < end;) {
      const packetEnd = this.#packets.next(bytes, at, end);
      if (at > recordStart && (packetEnd === end || packetEnd - recordStart > this.#batchBytes)) {
        recordSizes[count++] = at - recordStart;
        recordStart = at;
      }
      at = packetEnd;
    }
    recordSizes[count] = end - recordStart;
  }

  afterTurn(): void {
    if (!this.ending || this.#endSent || this.#session < 0) return;
    this.#endSent = true;
    this.#server.end(this.#session);
    this.#sendEncrypted();
    this.#carrier.end();
  }

  /** Receives encrypted bytes from the carrier. */
  onBytes(bytes: Buffer, start: number, end: number): void {
    this.#handshake?.received?.(bytes, start, end);
    if (this.#handshake !== null && (this.#early !== null || this.#turn.isLong)) this.#postpone(bytes, start, end);
    else this.#decrypt(bytes, start, end);
  }

  /** Resumes a postponed handshake. */
  resumeHandshake(): void {
    const early = this.#early;
    this.#early = null;
    this.#carrier.resume();
    if (early !== null) this.#decrypt(early, 0, early.length);
  }

  #postpone(bytes: Buffer, start: number, end: number): void {
    const more = copyOf(bytes.subarray(start, end));
    if (this.#early === null) {
      this.#carrier.pause();
      this.#handshake?.postpone(this);
    }
    this.#early = this.#early === null ? more : Buffer.concat([this.#early, more]);
  }

  #decrypt(bytes: Buffer, start: number, end: number): void {
    const { plain, outcome } = this.#memory;
    let at = start;
    let flags: number;
    do {
      if (this.ending || this.#carrier.ending || this.#session < 0) return;
      this.#server.receive(this.#session, bytes, at, end);
      // Read the outcome first: the callbacks below may write, which overwrites it.
      flags = outcome[0] as number;
      at += outcome[1] as number;
      const received = outcome[2] as number;
      this.#sendEncrypted();
      if ((flags & TlsFlag.secured) !== 0) this.#secured();
      if (received > 0) this.owner.onBytes(plain, 0, received);
    } while ((flags & TlsFlag.again) !== 0);
    if ((flags & TlsFlag.failed) !== 0) this.#failed((flags & TlsFlag.uncertified) === 0 ? "tls" : "certificate");
    else if ((flags & TlsFlag.ended) !== 0) this.onEnded();
  }

  onDrained(): void {
    this.notifyDrained();
  }

  /** Handles the peer's close_notify or TCP EOF. */
  onEnded(): void {
    this.#endWaits = this.#paused;
    if (this.#paused || this.#endReported || this.ending) return;
    this.#endReported = true;
    if (this.#handshake === null) this.owner.onEnded();
    else this.destroy();
  }

  onClosed(cause: string | null): void {
    this.ending = true;
    this.large = null;
    if (this.#session >= 0) this.#server.remove(this.#session);
    this.#session = -1;
    this.#handshake?.left();
    this.owner.onClosed(this.#cause ?? cause);
  }

  #secured(): void {
    const handshake = this.#handshake;
    this.#handshake = null;
    handshake?.secured(this);
  }

  #failed(stage: "tls" | "certificate" = "tls"): void {
    const reason = this.#server.reason();
    this.#cause ??= `TLS: ${reason}`;
    if (this.#handshake === null) this.destroy();
    else this.#handshake.failed(stage, reason);
  }

  /** Sends the ciphertext from the last call immediately. Nothing else writes to the carrier. */
  #sendEncrypted(): void {
    const length = this.#memory.outcome[3] as number;
    if (length > 0) this.#carrier.write(this.#memory.output.first(length));
  }
}
