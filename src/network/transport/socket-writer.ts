// Writes a turn's output to the sockets of node:net and node:tls.
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { type Framing, PacketBoundaries } from "./packet-boundaries.ts";
import { chunkBytes } from "./turn.ts";

/** Smaller writes are copied if they have to wait, because each would pin a whole chunk of the arena. */
export const copiedBelow: number = chunkBytes / 4;

/** The smallest record size that TLS lets a peer ask for (RFC 6066 section 4), so every TLS stack can receive it. */
export const smallestRecordBytes: number = 512;

/** The part of a socket that a channel writes to. */
export interface SocketWriter {
  readonly writableLength: number;
  /** Returns false if the socket is congested, and will emit `drain`. */
  write(bytes: Buffer): boolean;
  /** Passes all output to the socket. Call before closing the stream. */
  flush?(): void;
}

/**
 * Returns the socket itself, unless it uses TLS. A TLS writer without pending output is done with the caller's buffer
 * when `write` returns.
 * @param batchBytes the largest TLS record that several packets share
 */
export function writerOf(socket: Socket, framing: Framing, batchBytes: number = smallestRecordBytes): SocketWriter {
  // Not `instanceof`, so that node:tls is not loaded unless it is used.
  return "encrypted" in socket ? new RecordWriter(socket as TLSSocket, framing, batchBytes) : socket;
}

/**
 * Applies the rules of {@link PacketBoundaries} with node:tls, which joins all writes that wait and cuts the result at
 * a fixed size. The last packet is therefore held back until the earlier writes have completed.
 */
class RecordWriter implements SocketWriter {
  readonly #socket: TLSSocket;
  readonly #packets: PacketBoundaries;
  readonly #batchBytes: number;
  #held: Buffer | null = null;
  #pendingWrites = 0;
  #isLimited = false;
  readonly #written = (): void => {
    if (--this.#pendingWrites === 0) this.flush();
  };

  constructor(socket: TLSSocket, framing: Framing, batchBytes: number) {
    this.#socket = socket;
    this.#packets = new PacketBoundaries(framing);
    this.#batchBytes = batchBytes;
  }

  get writableLength(): number {
    const { writableLength, writableNeedDrain } = this.#socket;
    const heldBytes = this.#held?.length ?? 0;
    // The held packet must not make the channel wait for a `drain` that the socket will never emit.
    return writableNeedDrain ? writableLength + heldBytes : Math.max(writableLength, heldBytes);
  }

  write(bytes: Buffer): boolean {
    let last = 0;
    for (let at = 0; at < bytes.length; at = this.#packets.next(bytes, at, bytes.length)) last = at;
    const isAlone = last === 0 && this.#pendingWrites === 0;
    this.flush();
    // OpenSSL never raises the size again, so it is lowered only when needed.
    if (!isAlone && !this.#isLimited && this.#socket.writableLength + bytes.length > this.#batchBytes) {
      this.#isLimited = this.#socket.setMaxSendFragment(this.#batchBytes);
    }
    // A packet that is larger than a record ends in its own record anyway.
    if (isAlone || this.#packets.packetBytes > this.#batchBytes) {
      this.#send(bytes);
    } else {
      if (last > 0) this.#send(bytes.subarray(0, last));
      this.#held = copyOf(bytes.subarray(last));
    }
    return !this.#socket.writableNeedDrain;
  }

  flush(): void {
    const held = this.#held;
    this.#held = null;
    if (held !== null && this.#socket.writable) this.#send(held);
  }

  #send(bytes: Buffer): void {
    this.#pendingWrites++;
    this.#socket.write(bytes, this.#written);
  }
}

/** Copies a buffer without using Node's pool, where a small copy would pin a large slab. */
export function copyOf(bytes: Buffer): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  bytes.copy(copy);
  return copy;
}
